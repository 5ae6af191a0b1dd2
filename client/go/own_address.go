// This file tells the address of a node from that of a proxy, which no call may go around [L-17].

package rasputin

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	typev1 "rasputin.example/rasputin.git/client/go/gen/rasputin/type/v1"
)

// Names may change their addresses, so a node is compared with the endpoints again after this time.
const compareAgainAfter = time.Minute

// ownAddress belongs to the one lookup of a leader that is under way. Its zero value is ready.
type ownAddress struct {
	found    bool
	compared map[string]bool
	since    time.Time
}

// isAmong reports whether an endpoint is the address of one of these stores or of its node, or was
// that of an earlier one.
func (o *ownAddress) isAmong(ctx context.Context, endpoints []*name,
	stores []*typev1.StoreDescriptor) bool {
	if time.Since(o.since) >= compareAgainAfter {
		o.compared, o.since = map[string]bool{}, time.Now()
	}
	for _, store := range stores {
		for _, address := range []string{store.ClientAddress, nodeAddress(store)} {
			if !o.found && !o.compared[address] {
				o.compared[address] = true
				o.found = slices.ContainsFunc(endpoints, func(n *name) bool {
					return sameAddress(ctx, n.address, address)
				})
			}
		}
	}
	return o.found
}

// nodeAddress returns the address of the first store of the store's node. The stores of a node have
// consecutive ports.
func nodeAddress(store *typev1.StoreDescriptor) string {
	_, further := store.Locality["rasputin/node"]
	number, _ := strconv.Atoi(store.Locality["rasputin/store-number"])
	host, portText, _ := net.SplitHostPort(store.ClientAddress)
	port, _ := strconv.Atoi(portText)
	if !further || number < 2 || number > port {
		return store.ClientAddress
	}
	return net.JoinHostPort(host, strconv.Itoa(port-number+1))
}

// sameAddress also holds for two names of one IP address. A name that cannot be looked up has none.
func sameAddress(ctx context.Context, a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	if portA != portB || hostA == hostB {
		return portA == portB
	}
	ipsA, _ := net.DefaultResolver.LookupHost(ctx, hostA)
	ipsB, _ := net.DefaultResolver.LookupHost(ctx, hostB)
	return slices.ContainsFunc(ipsA, func(ip string) bool { return slices.Contains(ipsB, ip) })
}
