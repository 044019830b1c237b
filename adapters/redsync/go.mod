module github.com/redquorum/go-redlock/adapters/redsync

go 1.27

require (
	github.com/gomodule/redigo v1.9.3
	github.com/redis/go-redis/v9 v9.24.1
	github.com/redquorum/go-redlock v0.0.0-20270110121332-bbe474521e74
	github.com/redquorum/go-redlock/adapters/goredis v0.0.0-20270110121332-bbe474521e74
	github.com/stretchr/testify v1.12.1
	go.uber.org/goleak v1.3.0
)

require (
	github.com/alicebob/miniredis/v2 v2.41.0 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/hashicorp/errwrap v1.0.0 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/yuin/gopher-lua v1.1.2 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	go.yaml.in/yaml/v3 v3.0.5 // indirect
	golang.org/x/sys v0.50.0 // indirect
)

replace (
	github.com/redquorum/go-redlock => ../..
	github.com/redquorum/go-redlock/adapters/goredis => ../goredis
)
