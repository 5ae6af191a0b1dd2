// Judges answers that read several keys at one instant, as a page of a scan does.
//
// Linearizability is local: each key may be well by itself while a page shows a state that never
// was. Versions tell the order of a key's writes, so no search is needed: who must come before whom
// (by real time, and since each read saw what it saw) makes a graph, and an order that explains
// the history exists if and only if the graph has no circle. Only where several deletions would
// explain that a key was absent less is demanded than might be. To be used beside
// CheckLinearizable, which judges what each key comes to. A pure function.

#ifndef RASPUTIN_TESTS_HARNESS_LINEARIZABILITY_INSTANTS_H_
#define RASPUTIN_TESTS_HARNESS_LINEARIZABILITY_INSTANTS_H_

#include "tests/harness/linearizability/checker.h"
#include "tests/harness/linearizability/history.h"

namespace rasputin::linearizability {

// Reads with the same Operation::instant are one. The explanation is a circle: each operation in it
// must come before the next one. Keys are absent when the history begins, or have a version that
// nobody in it wrote; an operation without a version is left out unless its value tells it.
Verdict CheckInstants(const History& history);

}  // namespace rasputin::linearizability

#endif  // RASPUTIN_TESTS_HARNESS_LINEARIZABILITY_INSTANTS_H_
