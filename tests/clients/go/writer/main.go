// The writer sets a new key five times a second through the Service of a Kubernetes cluster. It
// notes each outcome in a new file in FOLDER, for tests/packaging/kubelet.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: writer FOLDER")
	}
	client, err := rasputin.New(rasputin.Config{Endpoints: []string{"rasputin:8880"},
		CertsDir: os.Getenv("RASPUTIN_CERTS_DIR"), TokenFile: os.Getenv("RASPUTIN_TOKEN_FILE")})
	if err != nil {
		log.Fatal(err)
	}
	list, err := os.CreateTemp(os.Args[1], "")
	if err != nil {
		log.Fatal(err)
	}
	// Under emulation, the first handshake of a new process can outlast a call.
	for {
		_, err := client.Get(context.Background(), "writer")
		if err == nil {
			break
		}
		log.Println("no first connection:", err)
		time.Sleep(200 * time.Millisecond)
	}
	for number := 0; ; number++ {
		key := fmt.Sprintf("writer/%s/%06d", filepath.Base(list.Name()), number)
		began, outcome := time.Now(), "acknowledged"
		if _, err := client.Set(context.Background(), key, []byte(key)); err != nil {
			outcome = "failed"
			log.Println(key, err)
		}
		if _, err := fmt.Fprintln(list, outcome, key, time.Since(began).Seconds()); err != nil {
			log.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}
