// Finds the senders of OTLP whose running totals may count more than once.
//
// It joins the nodes' samples of senders. Only the details of the problem have names. The function
// is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SENDER_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SENDER_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindDoubledSenders(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SENDER_PROBLEMS_H_
