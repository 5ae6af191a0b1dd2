// Turns the answer to a question of the data browser into one page of rows, as JSON.
//
// All kinds of collections give rows of one form. Whatever a user has stored is in base64, and all
// but names is cut, so a page is small and holds no markup. The function is pure.

#ifndef RASPUTIN_API_CONSOLE_DATA_PAGE_H_
#define RASPUTIN_API_CONSOLE_DATA_PAGE_H_

#include <string>

#include "absl/status/statusor.h"
#include "api/console/data_question.h"
#include "api/console/http/http_server.h"

namespace rasputin::api {

// `result` is the encoded answer to CallFor(question). The page has `rows`, `incomplete`, and
// `next` with the `start` and `offset` of the next page unless it is the last. A page of records
// also has the `end_offset` of its partition.
HttpResponse RenderDataPage(const DataQuestion& question,
                            const absl::StatusOr<std::string>& result);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_DATA_PAGE_H_
