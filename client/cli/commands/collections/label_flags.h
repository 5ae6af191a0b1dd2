// Reads the flag --label of the commands on time series.
//
// Errors are one sentence for the user, with the code INVALID_ARGUMENT. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LABEL_FLAGS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LABEL_FLAGS_H_

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/syntax/command_line.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client {

using Conditions = google::protobuf::RepeatedPtrField<timeseries::v1::Condition>;

// Checks that the first operand, --label and --by are UTF-8. The other functions do so too.
absl::Status CheckSeriesTexts(const CommandLine& line);
// Takes NAME=VALUE, NAME!=VALUE, NAME=~PATTERN and NAME!~PATTERN. The values of one name and sign
// form one condition.
absl::StatusOr<Conditions> ConditionsFlag(const CommandLine& line);
// Takes NAME=VALUE, and sets the labels of the cell.
absl::Status LabelsFlag(const CommandLine& line, timeseries::v1::Cell* cell);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_LABEL_FLAGS_H_
