// The crowd is many clients with default settings, each with connections of its own.
//
//	crowd COUNT ENDPOINTS CERTS_DIR
//
// For each line of its input, all clients set a key at the same moment. It then prints how many of
// them failed, how long the slowest took, and the first error. tests/bench/reconnect.py drives it.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

type outcome struct {
	Failed     int     `json:"failed"`
	Seconds    float64 `json:"seconds"`
	FirstError string  `json:"first_error"`
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: crowd COUNT ENDPOINTS CERTS_DIR")
	}
	count, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	config := rasputin.Config{Endpoints: strings.Split(os.Args[2], ","), CertsDir: os.Args[3]}
	clients := make([]*rasputin.Client, count)
	for i := range clients {
		if clients[i], err = rasputin.New(config); err != nil {
			log.Fatal(err)
		}
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := json.NewEncoder(os.Stdout).Encode(setAll(clients)); err != nil {
			log.Fatal(err)
		}
	}
}

func setAll(clients []*rasputin.Client) outcome {
	var result outcome
	var mutex sync.Mutex
	var group sync.WaitGroup
	began := time.Now()
	for i, client := range clients {
		group.Go(func() {
			_, err := client.Set(context.Background(), fmt.Sprint("crowd/", i), []byte("here"))
			mutex.Lock()
			defer mutex.Unlock()
			if err == nil {
				return
			}
			if result.Failed++; result.Failed == 1 {
				result.FirstError = err.Error()
			}
		})
	}
	group.Wait()
	result.Seconds = time.Since(began).Seconds()
	return result
}
