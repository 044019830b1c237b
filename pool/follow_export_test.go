package pool

var MovedInDNS = movedInDNS
