package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

// tlsConfig returns nil unless a flag asks for more than rediss:// does.
func tlsConfig(ctx context.Context, c listFlags, log *slog.Logger) (*tls.Config, error) {
	ca, cert, key := c.value(flagTLSCA), c.value(flagTLSCert), c.value(flagTLSKey)
	name, insecure := strings.TrimSpace(c.value(flagTLSServerName)), c.Bool(c.name(flagTLSInsecure))
	switch {
	case cmp.Or(ca, cert, key, name) == "" && !insecure:
		return nil, nil //nolint:nilnil // no configuration is a valid one
	case insecure && ca != "":
		return nil, usage("--%s would ignore --%s: give only one", c.name(flagTLSInsecure), c.name(flagTLSCA))
	case key != "" && cert == "":
		return nil, usage("--%s needs --%s", c.name(flagTLSKey), c.name(flagTLSCert))
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: name}
	config.InsecureSkipVerify = insecure
	if ca != "" {
		roots, err := reloading(ctx, log, "--"+c.name(flagTLSCA), rootsLoader(c))
		if err != nil {
			return nil, err
		}
		config.InsecureSkipVerify = true // RootCAs cannot change, so VerifyConnection takes over.
		config.VerifyConnection = func(s tls.ConnectionState) error {
			return verifyServer(s.PeerCertificates, cmp.Or(name, s.ServerName), roots())
		}
	}
	if cert != "" {
		current, err := reloading(ctx, log, "--"+c.name(flagTLSCert)+" and --"+c.name(flagTLSKey), keyPairLoader(c))
		if err != nil {
			return nil, err
		}
		config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if pair := current(); request.SupportsCertificate(pair) == nil {
				return pair, nil
			}
			return new(tls.Certificate), nil // The server may accept a client without one.
		}
	}
	return config, nil
}

// verifyServer checks the chain and the name of a server, as crypto/tls does.
func verifyServer(chain []*x509.Certificate, name string, roots *x509.CertPool) error {
	if name == "" || len(chain) == 0 {
		return errors.New("no server name or no certificate to verify")
	}
	opts := x509.VerifyOptions{DNSName: name, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		opts.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(opts); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

func rootsLoader(c listFlags) func() (*x509.CertPool, error) {
	flag, path := c.name(flagTLSCA), c.value(flagTLSCA)
	read := fileReader(flag, path, maxTLSFile)
	return func() (*x509.CertPool, error) {
		data, err := read()
		if err != nil {
			return nil, err
		}
		roots := x509.NewCertPool()
		if cert, err := x509.ParseCertificate(data); err == nil {
			roots.AddCert(cert)
		} else if !roots.AppendCertsFromPEM(cleanPEM(data)) {
			return nil, fmt.Errorf("--%s: no certificate in %s: want PEM or DER", flag, path)
		}
		return roots, nil
	}
}

// keyPairLoader looks for the key in the certificate's file if it has none of its own.
func keyPairLoader(c listFlags) func() (*tls.Certificate, error) {
	certFlag, keyFlag := c.name(flagTLSCert), c.name(flagTLSKey)
	certPath, keyPath := c.String(certFlag), c.String(keyFlag)
	readCert := fileReader(certFlag, certPath, maxTLSFile)
	readKey := readCert
	if keyPath != "" {
		readKey = fileReader(keyFlag, keyPath, maxTLSFile)
	}
	return func() (*tls.Certificate, error) {
		cert, err := readCert()
		if err != nil {
			return nil, err
		}
		key, err := readKey()
		if err != nil {
			return nil, err
		}
		key = cleanPEM(key)
		pair, err := tls.X509KeyPair(cleanPEM(cert), key)
		switch {
		case err == nil:
			return &pair, nil
		case bytes.Contains(key, []byte("ENCRYPTED")):
			err = errors.New("the private key is encrypted; remove its passphrase with openssl pkey")
		case keyPath == "" && !bytes.Contains(key, []byte("PRIVATE KEY")):
			err = fmt.Errorf("the certificate's file has no private key in PEM, and --%s is missing", keyFlag)
		}
		return nil, fmt.Errorf("--%s and --%s: %w", certFlag, keyFlag, err)
	}
}
