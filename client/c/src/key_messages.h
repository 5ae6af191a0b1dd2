// Builds the requests for single keys, and shows their responses as a rasputin_result.
//
// Single calls, batches, commits and the pipeline share them. A result points into its response.

#ifndef RASPUTIN_CLIENT_C_SRC_KEY_MESSAGES_H_
#define RASPUTIN_CLIENT_C_SRC_KEY_MESSAGES_H_

#include "client/c/include/rasputin.h"
#include "client/c/src/arguments.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client::c {

kv::v1::GetRequest GetRequestOf(rasputin_bytes key, const rasputin_get_options& options,
                                Arguments* arguments);
kv::v1::SetRequest SetRequestOf(rasputin_bytes key, rasputin_bytes value,
                                const rasputin_write_options& options, Arguments* arguments);
kv::v1::CasRequest CasRequestOf(rasputin_bytes key, rasputin_bytes value,
                                const rasputin_condition& condition,
                                const rasputin_write_options& options, Arguments* arguments);
kv::v1::DeleteRequest DeleteRequestOf(rasputin_bytes key, const rasputin_write_options& options,
                                      Arguments* arguments);
// These three leave the collection to the caller.
kv::v1::AddOperation AddOperationOf(rasputin_bytes key, int64_t amount,
                                    const rasputin_write_options& options, Arguments* arguments);
kv::v1::AddOperation AddOperationOf(const rasputin_operation& operation, Arguments* arguments);
kv::v1::BatchOperation BatchOperationOf(const rasputin_operation& operation, Arguments* arguments);

rasputin_result ResultOf(const kv::v1::GetResponse& response);
rasputin_result ResultOf(const kv::v1::SetResponse& response);
rasputin_result ResultOf(const kv::v1::CasResponse& response);
rasputin_result ResultOf(const kv::v1::DeleteResponse& response);
// It leaves an error to the caller.
rasputin_result ResultOf(const kv::v1::BatchResult& result);

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_KEY_MESSAGES_H_
