// Package rasputin is the Go client of Rasputin, a distributed store of keys, logs, objects and
// time series.
//
// Make one [Client] with [New], and share it between goroutines. It finds a node that answers, and
// repeats a call wherever that is safe. A repeated write takes effect once.
//
// Keys and names are strings, which may hold any bytes. Values are byte slices. The library neither
// keeps nor reads a slice of the caller after a method has returned, and the slices that it returns
// belong to the caller.
//
// # Errors
//
// A missing key and a failed comparison are results, not errors. The errors of the library are of
// the type [*Error], which [errors.Is] matches with sentinels such as [ErrNotFound]. After a write,
// check [ErrOutcomeUnknown] first. With any other error, a write of a key has not happened and will
// not happen.
//
// # Timeouts and cancellation
//
// A call ends at its timeout or at the deadline of its context, whichever comes first. The timeout
// is [Config.Timeout], unless the call has [WithTimeout]. Iterators and transfers of objects take
// many steps. There the timeout applies to each step, and the context to all of them together.
//
// # Iterators
//
// An iterator does nothing until a loop ranges over it, and each loop begins anew. An error is its
// last item. Leaving the loop ends its calls. Only a subscription from now on and a read from the
// end of a log have begun when their call returns, and keep their position between loops.
//
// Comments cite rules such as [L-5] from client/spec/README.md in Rasputin's repository.
package rasputin
