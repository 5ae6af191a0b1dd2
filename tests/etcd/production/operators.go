// This file has the cases of an operator's credentials and jobs.

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
)

var operatorCases = []trial{
	{"6 certificates", settings{tls: true}, certificates},
	{"7 users", settings{}, users},
	{"8 snapshot", settings{}, snapshot},
	{"9 metrics and jobs", settings{}, metricsAndJobs},
	{"10 leases", settings{}, leasesAfterRestore},
	{"10 term", settings{}, termAfterRestore},
}

func expectRefusal(text string, err error) {
	expect(err != nil && strings.Contains(message(err), text), "wanted %q, and got %v", text, err)
}

func put(ctx context.Context, kv pb.KVClient, name string) error {
	_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(name)})
	return err
}

func certificates(ctx context.Context, c *cluster) string {
	as := func(name string) pb.KVClient { return pb.NewKVClient(c.connectWith(0, clientTLS(c.path("pki"), name))) }
	check(put(ctx, as(apiServerName), "a"))
	expect(put(ctx, as(""), "a") != nil, "a client without a certificate may write")
	expect(put(ctx, pb.NewKVClient(c.connectWith(0, nil)), "a") != nil, "a client without TLS may write")
	c.addUsers(ctx, apiServerName, "--cacert="+c.path("pki/ca.crt"), "--cert="+c.path("pki/root.crt"),
		"--key="+c.path("pki/root.key"))
	check(put(ctx, as(apiServerName), "own/a"))
	expectRefusal("permission denied", put(ctx, as(apiServerName), "a"))
	check(put(ctx, as("root"), "a"))
	return "without users, and with the common name as the user"
}

// addUsers enables authentication, with root and a user who has the keys under own/.
func (c *cluster) addUsers(ctx context.Context, user string, flags ...string) {
	for _, command := range []string{"user add root:secret", "user grant-role root root",
		"user add " + user + ":chosen", "role add own", "user grant-role " + user + " own",
		"role grant-permission own --prefix readwrite own/", "auth enable"} {
		c.ctl(ctx, append(strings.Fields(command), flags...)...)
	}
}

func (c *cluster) logIn(ctx context.Context, user, password string) context.Context {
	request := &pb.AuthenticateRequest{Name: user, Password: password}
	token := must(pb.NewAuthClient(c.connect(0)).Authenticate(ctx, request)).Token
	return metadata.AppendToOutgoingContext(ctx, "token", token)
}

func (c *cluster) expectUsers(ctx context.Context) {
	alice := c.logIn(ctx, "alice", "chosen")
	for node := range c.members {
		kv := pb.NewKVClient(c.connect(node))
		check(put(alice, kv, "own/a"))
		expectRefusal("permission denied", put(alice, kv, "a"))
		_, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte("own/a")})
		expectRefusal("user name is empty", err)
	}
	_, err := pb.NewAuthClient(c.connect(0)).Authenticate(ctx, &pb.AuthenticateRequest{Name: "alice", Password: "x"})
	expectRefusal("authentication failed", err)
}

func users(ctx context.Context, c *cluster) string {
	c.addUsers(ctx, "alice")
	c.expectUsers(ctx)
	c.kill()
	c.start()
	c.awaitService(ctx)
	c.expectUsers(ctx)
	count, began := scaled(200), time.Now()
	others := beside(smallGet(c.logIn(ctx, "root", "secret"), c.follower(c.logIn(ctx, "root", "secret")), false),
		func() {
			auth := pb.NewAuthClient(c.connect(0))
			inParallel(count, count, func(int) {
				must(auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: "alice", Password: "chosen"}))
			})
		})
	return fmt.Sprintf("also after a kill; %d logins at once in %s, %s", count, seconds(began), others)
}

func (c *cluster) save(ctx context.Context, flags ...string) string {
	file := c.path("saved.db")
	run(ctx, *etcdctl, append(flags, "--endpoints="+c.url(0), "snapshot", "save", file)...)
	return file
}

// restore replaces the cluster by a new one with the content of the file.
func (c *cluster) restore(ctx context.Context, file string) {
	c.kill()
	c.generation++
	if c.ours {
		c.startEmpty(ctx)
		c.createKeyspace(ctx)
		c.rasputin(ctx, "etcd", "import", keyspace, file, "--with-users")
	} else {
		for node := range c.members {
			run(ctx, *etcdutl, append([]string{"snapshot", "restore", file}, c.memberFlags(node)...)...)
		}
		c.start()
	}
	c.awaitService(ctx)
}

func snapshot(ctx context.Context, c *cluster) string {
	kv, count := pb.NewKVClient(c.follower(ctx)), scaled(50_000)
	fill(ctx, kv, "pods", count, 100, noise(2000))
	before := must(kv.Range(ctx, all("pods")))
	began := time.Now()
	file := c.save(ctx)
	figures := fmt.Sprintf("%d MiB saved in %s", must(os.Stat(file)).Size()>>20, seconds(began))
	began = time.Now()
	c.restore(ctx, file)
	figures += ", and served again after " + seconds(began)
	after := must(pb.NewKVClient(c.connect(0)).Range(ctx, all("pods")))
	expect(len(after.Kvs) == count, "%d of %d keys", len(after.Kvs), count)
	for number, one := range after.Kvs {
		expect(one.String() == before.Kvs[number].String(), "key %d differs", number)
	}
	damaged := must(os.ReadFile(file))
	damaged[len(damaged)/2] ^= 1
	check(os.WriteFile(file, damaged, 0o600))
	reason := strings.ToLower(attempt(func() { c.restore(ctx, file) }))
	expect(strings.Contains(reason, "sha"), "a damaged file gave %q", reason)
	return figures
}

func metricsAndJobs(ctx context.Context, c *cluster) string {
	fill(ctx, pb.NewKVClient(c.connect(0)), "pods", 1000, 100, noise(100))
	response := must(http.Get(c.url(0) + "/metrics"))
	defer response.Body.Close()
	text := string(must(io.ReadAll(response.Body)))
	for _, line := range []string{"etcd_server_has_leader 1", "etcd_debugging_mvcc_keys_total 1000",
		"etcd_server_leader_changes_seen_total", "etcd_server_quota_backend_bytes",
		"etcd_mvcc_db_total_size_in_bytes", "etcd_disk_wal_fsync_duration_seconds_bucket",
		"grpc_server_handled_total"} {
		expect(strings.Contains(text, "\n"+line), "/metrics lacks %s", line)
	}
	hashes := func(revision string) map[uint32]bool {
		var answers []struct{ HashKV struct{ Hash uint32 } }
		check(json.Unmarshal([]byte(c.ctl(ctx, "endpoint", "hashkv", "--rev", revision, "-w", "json")), &answers))
		found := map[uint32]bool{}
		for _, answer := range answers {
			found[answer.HashKV.Hash] = true
		}
		return found
	}
	c.eventually(ctx, func() { expect(len(hashes("11")) == 1, "the members' hashes differ") })
	expect(fmt.Sprint(hashes("11")) != fmt.Sprint(hashes("10")), "two revisions have one hash")
	maintenance := pb.NewMaintenanceClient(c.follower(ctx))
	target := must(maintenance.Status(ctx, &pb.StatusRequest{})).Header.MemberId
	c.ctl(ctx, "move-leader", fmt.Sprintf("%x", target))
	expect(must(maintenance.Status(ctx, &pb.StatusRequest{})).Leader == target, "the leader has not moved")
	return "metrics, equal hashes, and a moved leader"
}

func leasesAfterRestore(ctx context.Context, c *cluster) string {
	c.addUsers(ctx, "alice")
	alice := c.logIn(ctx, "alice", "chosen")
	lease := must(pb.NewLeaseClient(c.connect(0)).LeaseGrant(alice, &pb.LeaseGrantRequest{TTL: 600})).ID
	must(pb.NewKVClient(c.connect(0)).Put(alice, &pb.PutRequest{Key: []byte("own/leased"), Lease: lease}))
	expectLease := func() {
		c.expectUsers(ctx)
		alice := c.logIn(ctx, "alice", "chosen")
		found := must(pb.NewKVClient(c.connect(0)).Range(alice, &pb.RangeRequest{Key: []byte("own/leased")}))
		expect(len(found.Kvs) == 1 && found.Kvs[0].Lease == lease, "the key of the lease is gone")
		stream := must(pb.NewLeaseClient(c.connect(0)).LeaseKeepAlive(alice))
		check(stream.Send(&pb.LeaseKeepAliveRequest{ID: lease}))
		expect(must(stream.Recv()).TTL == 600, "the lease was not renewed")
	}
	c.restore(ctx, c.save(ctx, "--user=root:secret"))
	expectLease()
	if c.ours {
		c.rasputin(ctx, "backup", c.path("backup"))
		c.rasputin(ctx, "collection", "drop", keyspace, "--yes")
		c.rasputin(ctx, "restore", c.path("backup"), "--collection", keyspace)
		c.awaitService(ctx)
		expectLease()
	}
	return "its user renews a restored lease, which has its key"
}

func termAfterRestore(ctx context.Context, c *cluster) string {
	term := func() uint64 {
		return must(pb.NewKVClient(c.connect(0)).Put(ctx, &pb.PutRequest{Key: []byte("a")})).Header.RaftTerm
	}
	term()
	file := c.save(ctx)
	for range 2 { // The second restore must also lie above the first.
		for range 2 {
			c.kill()
			c.start()
			c.awaitService(ctx)
		}
		before := term()
		c.restore(ctx, file)
		after := term()
		expect(after >= before, "the term fell from %d to %d", before, after)
	}
	return "the term does not fall in two restores of one file"
}
