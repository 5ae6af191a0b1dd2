// This file reads certificates and tokens, and notices when their files change [L-10].

package rasputin

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
)

const rereadInterval = time.Second

// A credentialSet is what the files held at one time. It never changes.
type credentialSet struct {
	tls     *tls.Config // It is nil for plaintext. Sets that differ only in their token share it.
	pem     string      // It has the content of all files from which tls was made.
	token   string
	headers metadata.MD // They have the token, and the client's tag [L-47].
	user    string      // It is the name in the certificate.
}

// sameUser reports whether the cluster is sure to count the request ids of both sets together.
func (s *credentialSet) sameUser(other *credentialSet) bool {
	return s.token == other.token && s.user == other.user
}

// credentialFiles is safe for concurrent use.
type credentialFiles struct {
	certsDir, tokenFile string

	current atomic.Pointer[credentialSet]
	readAt  atomic.Pointer[time.Time]
	reading sync.Mutex
}

func openCredentials(certsDir, tokenFile, tag string) (*credentialFiles, error) {
	files := &credentialFiles{certsDir: certsDir, tokenFile: tokenFile}
	set := &credentialSet{}
	if tag != "" {
		set.headers = metadata.Pairs("rasputin-tag", tag)
	}
	if certsDir != "" {
		var err error
		if set, err = files.read(set); err != nil {
			return nil, err
		}
	} else if tokenFile != "" {
		return nil, invalid("the token of %s must not travel in plaintext; set CertsDir too",
			tokenFile)
	}
	now := time.Now()
	files.current.Store(set)
	files.readAt.Store(&now)
	return files, nil
}

// get returns the credentials for a new attempt.
func (f *credentialFiles) get(now time.Time) *credentialSet {
	if f.certsDir != "" {
		last := f.readAt.Load()
		if now.Sub(*last) >= rereadInterval {
			if copied := now; f.readAt.CompareAndSwap(last, &copied) {
				return f.reread()
			}
		}
	}
	return f.current.Load()
}

// reread reads the files now. It keeps the former credentials if the files cannot be used, as in
// the middle of a renewal.
func (f *credentialFiles) reread() *credentialSet {
	f.reading.Lock()
	defer f.reading.Unlock()
	if f.certsDir != "" {
		if set, err := f.read(f.current.Load()); err == nil {
			f.current.Store(set)
		}
	}
	return f.current.Load()
}

// read returns former itself if nothing has changed.
func (f *credentialFiles) read(former *credentialSet) (*credentialSet, error) {
	paths := []string{filepath.Join(f.certsDir, "ca.crt")}
	set := *former
	if f.tokenFile == "" {
		paths = append(paths, filepath.Join(f.certsDir, "tls.crt"),
			filepath.Join(f.certsDir, "tls.key"))
	} else if err := set.readToken(f.tokenFile); err != nil {
		return nil, err
	}
	if err := set.readTLS(paths); err != nil {
		return nil, err
	}
	if set.tls == former.tls && set.token == former.token {
		return former, nil
	}
	return &set, nil
}

func (s *credentialSet) readToken(path string) error {
	content, err := readCredentialFile(path)
	if err != nil {
		return err
	}
	s.token = strings.Trim(string(content), " \t\r\n\v\f\ufeff")
	unprintable := func(r rune) bool { return r < '!' || r > '~' }
	if s.token == "" || strings.ContainsFunc(s.token, unprintable) {
		return invalid("%s does not hold one token", path)
	}
	s.headers = s.headers.Copy()
	s.headers.Set("authorization", "Bearer "+s.token)
	return nil
}

// readTLS takes the path of the authority, and perhaps those of a certificate and its key.
func (s *credentialSet) readTLS(paths []string) error {
	var contents [][]byte
	var all strings.Builder
	for _, path := range paths {
		content, err := readCredentialFile(path)
		if err != nil {
			return err
		}
		contents = append(contents, content)
		all.Write(content)
	}
	if s.tls != nil && s.pem == all.String() {
		return nil
	}
	s.pem = all.String()
	s.tls = &tls.Config{RootCAs: x509.NewCertPool(), VerifyConnection: verifyNode}
	if !s.tls.RootCAs.AppendCertsFromPEM(contents[0]) {
		return invalid("%s holds no certificate in the format PEM", paths[0])
	}
	if len(paths) == 1 {
		return nil
	}
	pair, err := tls.X509KeyPair(contents[1], contents[2])
	if err == nil {
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
	}
	if err != nil {
		return invalid("%s and %s are not a certificate with its key: %v", paths[1], paths[2], err)
	}
	s.user = pair.Leaf.Subject.String()
	if len(pair.Leaf.URIs) > 0 {
		s.user = pair.Leaf.URIs[0].String()
	}
	// With Certificates, Go would keep back a certificate whose authority the node does not name.
	s.tls.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &pair, nil
	}
	return nil
}

func readCredentialFile(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, newError(codes.InvalidArgument, ReasonInvalidArgument,
			"cannot read the credentials: %v", err).because(err)
	}
	return content, nil
}

// verifyNode runs after the usual checks of the authority and the host's name.
func verifyNode(state tls.ConnectionState) error {
	names := state.PeerCertificates[0].URIs
	if len(names) == 1 && names[0].Scheme == "spiffe" && names[0].Path == "/node" {
		return nil
	}
	return errors.New("the certificate is not a node's: it lacks the URI spiffe://CLUSTER/node")
}
