// This file makes certificates with the names, keys and usages that kubeadm gives those of etcd.

package main

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

const apiServerName = "kube-apiserver-etcd-client"

func makeCertificates(home string) {
	check(os.Mkdir(home, 0o700))
	write := func(name, kind string, bytes []byte) {
		text := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: bytes})
		check(os.WriteFile(filepath.Join(home, name), text, 0o600))
	}
	var authority *x509.Certificate
	var authorityKey *rsa.PrivateKey
	for serial, name := range []string{"ca", "server", apiServerName, "root"} {
		key := must(rsa.GenerateKey(rand.Reader, 2048))
		own := &x509.Certificate{SerialNumber: big.NewInt(int64(serial + 1)),
			Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
			NotBefore: time.Now().Add(-5 * time.Minute), NotAfter: time.Now().AddDate(1, 0, 0),
			KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		switch name {
		case "ca":
			own.Subject.CommonName, own.IsCA, own.ExtKeyUsage = "etcd-ca", true, nil
			own.KeyUsage |= x509.KeyUsageCertSign
			authority, authorityKey = own, key
		case "server":
			own.ExtKeyUsage = append(own.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
			own.DNSNames, own.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1)}
		}
		write(name+".crt", "CERTIFICATE",
			must(x509.CreateCertificate(rand.Reader, own, authority, key.Public(), authorityKey)))
		write(name+".key", "RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key))
	}
}

// clientTLS shows no certificate if the name is empty.
func clientTLS(home, name string) *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(filepath.Join(home, "ca.crt"))))
	if name != "" {
		own := filepath.Join(home, name)
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(own+".crt", own+".key"))}
	}
	return config
}
