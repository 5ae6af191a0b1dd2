// This file makes the two sides: Prometheus's storage behind its receivers, and a remote storage.

package main

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"time"

	remoteapi "github.com/prometheus/client_golang/exp/api/remote"
	"github.com/prometheus/client_golang/prometheus"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/storage/remote"
	"github.com/prometheus/prometheus/tsdb"
)

const (
	writePath = "/api/v1/write"
	readPath  = "/api/v1/read"
	otlpPath  = "/v1/metrics"
	userAgent = "Prometheus/3.16.0"
	patience  = time.Minute
)

// Rasputin makes labels of these attributes of a resource, so Prometheus is told to do so too.
var promoted = []string{"service.name", "service.namespace", "service.instance.id",
	"service.version", "host.name", "k8s.pod.name", "deployment.environment.name"}

type reference struct {
	db     *tsdb.DB
	server *httptest.Server
	otlp   *config.OTLPConfig
}

func newReference() *reference {
	quiet := slog.New(slog.DiscardHandler)
	options := tsdb.DefaultOptions()
	options.WALSegmentSize = -1
	options.RetentionDuration = 400 * day
	options.OutOfOrderTimeWindow = 400 * day
	db := must(tsdb.Open(must(os.MkdirTemp(*folder, "tsdb")), quiet, nil, options, nil))
	db.DisableCompactions()
	settings := config.Config{OTLPConfig: config.DefaultOTLPConfig}
	settings.OTLPConfig.PromoteResourceAttributes = promoted
	settings.OTLPConfig.LabelNameUnderscoreSanitization = false
	current := func() config.Config { return settings }
	versions := remoteapi.MessageTypes{remoteapi.WriteV1MessageType, remoteapi.WriteV2MessageType}
	routes := http.NewServeMux()
	routes.Handle(writePath, remote.NewWriteHandler(quiet, nil, db, versions, false, false))
	routes.Handle(readPath, remote.NewReadHandler(quiet, nil, db, current, 0, 100, 1<<30))
	routes.Handle(otlpPath, remote.NewOTLPWriteHandler(quiet, prometheus.NewRegistry(), db, current,
		remote.OTLPOptions{ConvertDelta: true}))
	return &reference{db, httptest.NewServer(routes), &settings.OTLPConfig}
}

// promoteAll gives each resource series of its own. It must come before the first export.
func (r *reference) promoteAll() {
	r.otlp.PromoteAllResourceAttributes, r.otlp.PromoteResourceAttributes = true, nil
}

func (r *reference) close() {
	r.server.CloseClientConnections()
	r.server.Close()
	check(r.db.Close())
	check(os.RemoveAll(r.db.Dir()))
}

// A reader is one way to read the judged side.
type reader struct {
	storage.Queryable
	response prompb.ReadRequest_ResponseType
}

// A collection is the judged side, which is empty at first.
type collection struct {
	name      string
	stand     *reference // With --control, it stands in for Rasputin.
	nodes     []string
	readers   []reader
	splitKeys []string
}

func newCollection(use string, seed uint64, levels string) *collection {
	c := &collection{name: fmt.Sprint(use, "-", seed), nodes: strings.Split(*endpoints, ",")}
	if *control {
		c.stand = newReference()
		c.nodes = []string{c.stand.server.Listener.Addr().String()}
	} else {
		must(command("collection", "create", c.name, "--type=timeseries", "--levels="+levels))
	}
	remote.UserAgent = userAgent
	for node := range c.nodes {
		c.addReader(node, prompb.ReadRequest_SAMPLES)
		if has("chunks") {
			c.addReader(node, prompb.ReadRequest_STREAMED_XOR_CHUNKS)
		}
	}
	return c
}

func (c *collection) close() {
	if c.stand != nil {
		c.stand.close()
	}
}

func (c *collection) url(node int, path string) string {
	return "http://" + c.nodes[node%len(c.nodes)] + path + "?collection=" + c.name
}

// A reader accepts only one type of response, so that it is known which one was judged.
func (c *collection) addReader(node int, response prompb.ReadRequest_ResponseType) {
	client := must(remote.NewReadClient("judge", &remote.ClientConfig{
		URL:                   &commonconfig.URL{URL: must(url.Parse(c.url(node, readPath)))},
		Timeout:               model.Duration(patience),
		ChunkedReadLimit:      config.DefaultChunkedReadLimit,
		AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{response},
	}))
	typed := client.(*remote.Client).Client
	typed.Transport = typeCheck{typed.Transport, response}
	c.readers = append(c.readers, reader{
		remote.NewSampleAndChunkQueryableClient(client, labels.EmptyLabels(), nil, true, nil),
		response})
}

type typeCheck struct {
	http.RoundTripper
	wanted prompb.ReadRequest_ResponseType
}

func (c typeCheck) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.RoundTripper.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	given := response.Header.Get("Content-Type")
	if strings.Contains(given, "streamed") == (c.wanted == prompb.ReadRequest_SAMPLES) {
		response.Body.Close()
		return nil, fmt.Errorf("the response to a read of %v is %s", c.wanted, given)
	}
	return response, nil
}

type message struct {
	path    string
	headers map[string]string
	body    []byte
	counts  map[string]string // The answer must have these headers.
}

type receipt struct {
	code    int // It is 0 without an answer.
	headers http.Header
	body    []byte
}

// Prometheus may refuse a repeated stale marker of a histogram.
func (r receipt) isDuplicate() bool { return bytes.Contains(r.body, []byte("duplicate sample")) }

func post(address string, m message) receipt {
	request := must(http.NewRequest(http.MethodPost, address, bytes.NewReader(m.body)))
	for name, text := range m.headers {
		request.Header.Set(name, text)
	}
	client := http.Client{Timeout: patience, Transport: direct}
	response, err := client.Do(request)
	if err != nil {
		return receipt{body: []byte(err.Error())}
	}
	defer response.Body.Close()
	return receipt{response.StatusCode, response.Header, must(io.ReadAll(response.Body))}
}

var direct = &http.Transport{} // It uses no proxy.

func (r *reference) take(m message) {
	if answer := post(r.server.URL+m.path, m); answer.code/100 != 2 {
		panic(fmt.Sprintf("Prometheus refuses a message: %d %s", answer.code, answer.body))
	}
}
