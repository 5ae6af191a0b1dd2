// The C++ client of ObjectService. Its transfers take little memory and survive the death of nodes.
//
// See docs/guide/objects.md, object.proto for the messages, and client.h for the errors. The
// deadline of the options applies to each step of a transfer, and `ends_at` to all of it. Calls
// block, and run their callbacks on the calling thread. Thread-safe.

#ifndef RASPUTIN_CLIENT_OBJECTS_H_
#define RASPUTIN_CLIENT_OBJECTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/call_options.h"
#include "client/client_options.h"
#include "client/reader.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {

struct SourceOptions {
  // Without it, a source that gives no byte is refused with FAILED_PRECONDITION, because it has
  // mostly been used up or not been rewound [L-27]. A regular file of the size 0 does not need it.
  bool allow_empty = false;
};

class Objects {
 public:
  // Writes up to `size` further bytes to `buffer`, and returns their number, or 0 at the end. It
  // may take its time, and is never asked for the same bytes twice. An error ends the call.
  using Source = std::function<absl::StatusOr<size_t>(char* buffer, size_t size)>;
  // Takes the next bytes of an object, and may take its time. An error ends the call.
  using Sink = std::function<absl::Status(const object::v1::ObjectInfo&, absl::string_view bytes)>;

  explicit Objects(const ClientOptions& options);
  ~Objects();
  Objects(const Objects&) = delete;
  Objects& operator=(const Objects&) = delete;
  Objects(Objects&& other) noexcept;

  // Returns an object that shares the connections and request ids of this one, and applies
  // `options` to all its calls. It is cheap, and may outlive this one.
  Objects With(const CallOptions& options) const;

  // Writes `request.data`, which may have any size, followed by the bytes of `source` if there is
  // one. The client sets the request id and the checksums. A failed condition is an answer, so
  // check `success`. After an error the object is unchanged, unless OutcomeIsUnknown (status.h).
  // Rewind a Source or a Sink yourself before you repeat a call.
  absl::StatusOr<object::v1::PutResponse> Put(object::v1::PutRequest request,
                                              const Source& source = nullptr,
                                              const SourceOptions& options = {});
  // Works like Put, with the rest of the open file `fd` in the place of `request.data`. A file
  // above the limit is refused at once, and one that grows gives its initial length. Any other
  // change meanwhile gives FAILED_PRECONDITION. If an earlier call without a condition has left an
  // upload of the same file open, that one goes on. `on_progress` gets the number of bytes that
  // have been read. Unless the object is stored, `fd` goes back to its position. If it cannot seek
  // and was read, it is marked by F_SETSIG, and later puts refuse it [L-27].
  absl::StatusOr<object::v1::PutResponse> PutFile(
      object::v1::PutRequest request, int fd,
      const std::function<void(uint64_t bytes)>& on_progress = nullptr,
      const SourceOptions& options = {});
  // Passes each requested byte to `sink` once, after checking it, and returns nullopt if there is
  // no such object. Otherwise `sink` is called at least once. A wrong checksum gives DATA_LOSS.
  absl::StatusOr<std::optional<object::v1::ObjectInfo>> Get(object::v1::GetRequest request,
                                                            const Sink& sink);
  // Gives the same bytes as Get, in checked parts that may be empty. The first part has `info`.
  // There is no part if there is no such object.
  std::unique_ptr<Reader<object::v1::GetResponse>> OpenGet(object::v1::GetRequest request);
  absl::StatusOr<object::v1::StatResponse> Stat(const object::v1::StatRequest& request);
  absl::StatusOr<object::v1::DeleteResponse> Delete(object::v1::DeleteRequest request);
  // Passes the objects of all pages to `take`, until it returns false. `limit` applies to a page.
  absl::Status List(object::v1::ListRequest request,
                    const std::function<bool(const object::v1::ObjectInfo&)>& take);
  // Does the same for a request with a `delimiter`. Objects and folders come in one order.
  absl::Status ListByFolder(object::v1::ListRequest request,
                            const std::function<bool(const object::v1::ObjectInfo&)>& take,
                            const std::function<bool(const std::string& folder)>& take_folder);

 private:
  class Impl;
  explicit Objects(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_OBJECTS_H_
