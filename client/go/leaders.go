// This file finds the leaders of keys, and connects to them. All of that happens in the background,
// and calls use only connections that are established, so that none waits for it.

package rasputin

import (
	"context"
	"time"

	"google.golang.org/grpc/connectivity"

	adminv1 "rasputin.example/rasputin.git/client/go/gen/rasputin/admin/v1"
)

const lookupTimeout = 3 * time.Second

// leaderOf returns the address of the target's leader, or "". It begins a lookup if one is due.
func (c *Client) leaderOf(t target, now time.Time) string {
	if t.key == "" || c.config.DisableRouting {
		return ""
	}
	address, lookUp := c.routes.find(t.collection, t.key, now)
	if lookUp {
		_ = c.spawn(func() { // A closed client needs no routes.
			defer c.routes.endLookup()
			c.lookUpLeader(t, address)
		})
	}
	return address
}

// lookUpLeader asks the node that gets the target's requests, which must have found the leader. Its
// failures only leave the routes as they are.
func (c *Client) lookUpLeader(t target, former string) {
	ctx, cancel := context.WithTimeout(c.lifetime, lookupTimeout)
	defer cancel()
	credentials := c.credentials.get(time.Now())
	l, direct := c.endpoints.leader(former, credentials)
	if !direct {
		c.endpoints.awaitNames(ctx, lookupTimeout)
		var err *Error
		if l, err = c.endpoints.acquire(shortCalls, credentials); err != nil {
			return
		}
	}
	defer l.release()
	if !direct && !c.endpoints.admits(l.node) {
		return
	}
	response := l.lookUp(ctx, t)
	if response == nil {
		return
	}
	found := routeOf(t.collection, response)
	if !found.contains(t.key) {
		return
	}
	if !c.config.ForceRouting && !c.ownAddress.isAmong(ctx, c.endpoints.names, response.Stores) {
		found.address = ""
	}
	cluster := response.ClusterId
	if cluster == 0 { // Nothing could prove where it leads.
		found.address = ""
	}
	node := c.endpoints.unconnectedLeader(found.address, cluster, credentials)
	c.routes.learn(found, time.Now())
	if node != nil {
		c.endpoints.admitLeader(node, c.connectLeader(ctx, node, cluster, credentials, t))
	}
}

// connectLeader returns an established channel, or nil. A node may name an address that means
// another cluster on this machine, such as 127.0.0.1:8880 behind a tunnel. So the leader must tell
// the same cluster id [L-18].
func (c *Client) connectLeader(ctx context.Context, node *endpoint, cluster uint64,
	credentials *credentialSet, t target) *channel {
	ch := &channel{tls: credentials.tls, cluster: cluster}
	if ch.open(node.address, c.endpoints.dialOptions) != nil {
		return nil
	}
	if (link{channel: ch, credentials: credentials}).lookUp(ctx, t).GetClusterId() == cluster {
		return ch
	}
	ch.release()
	return nil
}

// lookUp makes one attempt, and returns nil after a failure.
func (l link) lookUp(ctx context.Context, t target) *adminv1.LookupRangeResponse {
	request, err := encode(&adminv1.LookupRangeRequest{Collection: t.collection, Key: []byte(t.key)})
	response := new(adminv1.LookupRangeResponse)
	const method = adminv1.DirectoryService_LookupRange_FullMethodName
	if err != nil || l.invoke(ctx, method, request, response) != nil {
		return nil
	}
	return response
}

// weigh keeps a leader's rejection from counting as that of an endpoint. Leaders get no reads of
// an older state, so HISTORY_GONE is the refusal of another cluster.
func (l link) weigh(f *failure) *failure {
	if !l.direct || f.repeat != repeatAtEachEndpoint && f.err.Reason != ReasonHistoryGone {
		return f
	}
	weighed := *f
	weighed.repeat, weighed.moveOn = repeatAlways, true
	return &weighed
}

// established returns the leader's channel if it can be used. The caller holds the mutex.
func (node *endpoint) established(credentials *credentialSet) *channel {
	if node == nil || len(node.channels[shortCalls]) == 0 {
		return nil
	}
	ch := node.channels[shortCalls][0]
	if ch.tls != credentials.tls || ch.conn.GetState() != connectivity.Ready {
		return nil
	}
	return ch
}

// leader returns a link to the leader at the address, if there is a connection.
func (e *endpoints) leader(address string, credentials *credentialSet) (link, bool) {
	if address == "" {
		return link{}, false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	node := e.leaders[address]
	ch := node.established(credentials)
	if ch == nil || !e.roll.isCalm() {
		return link{}, false
	}
	ch.users.Add(1)
	return link{channel: ch, node: node, credentials: credentials, direct: true}, true
}

// isLeader reports whether a link is still the one that its leader's calls get.
func (e *endpoints) isLeader(l link, credentials *credentialSet) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return l.credentials == credentials && l.node.established(credentials) == l.channel
}

// unconnectedLeader returns a new node if the address should be tried. It forgets the leaders that
// are neither connected nor avoided, and those of a cluster that the endpoints no longer lead to.
func (e *endpoints) unconnectedLeader(address string, cluster uint64,
	credentials *credentialSet) *endpoint {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, node := range e.leaders {
		ch := node.established(credentials)
		foreign := ch != nil && ch.cluster != cluster
		if foreign || ch == nil && time.Now().After(node.avoidedUntil) {
			if channels := node.channels[shortCalls]; len(channels) > 0 {
				e.retire(node, channels[0])
			}
			delete(e.leaders, node.address)
		}
	}
	if address == "" || e.leaders[address] != nil {
		return nil
	}
	return &endpoint{address: address}
}

// admitLeader lets calls use the channel. Without one, the node is avoided.
func (e *endpoints) admitLeader(node *endpoint, ch *channel) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leaders[node.address] = node
	switch {
	case ch == nil:
		node.avoidedUntil = time.Now().Add(avoidTime)
	case e.closed:
		ch.release()
	default:
		node.channels[shortCalls] = []*channel{ch}
	}
}

// avoidLeader sends the leader's calls to the endpoints for a while. Other nodes may go on naming a
// leader that is silent only towards this client.
func (e *endpoints) avoidLeader(l link) {
	e.mu.Lock()
	l.node.avoidedUntil = time.Now().Add(avoidTime)
	e.retire(l.node, l.channel)
	turn, current := e.turn, e.all[e.current].address == l.node.address
	e.mu.Unlock()
	if current {
		e.moveOn(turn)
	}
}
