// Finds the named subscribers that have lost their history, or soon will.
//
// Their names appear only in the details, which the console can hide. The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SUBSCRIBER_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SUBSCRIBER_PROBLEMS_H_

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// Returns whether the subscriber has used 80% of the retention, or has lost its collection.
bool IsSubscriberLate(const inspection::v1::SubscriberLag& lag);
void FindSubscriberProblems(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SUBSCRIBER_PROBLEMS_H_
