// Defines Objects, which makes the calls for one collection of objects, with options and results.
//
// Their fields are those of the C interface. Objects is thread-safe, and cheap to make. An error or
// an exception of a source or a sink ends the transfer, and comes out of its call.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_OBJECTS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_OBJECTS_HPP_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <istream>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "objects.h"
#include "range.hpp"
#include "stream_use.hpp"

namespace rasputin {

// Describes an object. See rasputin_object_info.
struct ObjectInfo {
  std::string name{};
  std::uint64_t version = 0;
  std::uint64_t size = 0;
  std::uint32_t crc32c = 0;
  std::string content_type{};
  std::map<std::string, std::string> metadata{};
  std::uint64_t expires = 0;
  // Only Objects::Get sets it.
  std::string data{};

  // Only Objects::ListByFolder gives folders. They have nothing but a name.
  bool is_folder() const { return version == 0; }
};

// The options of a put. See rasputin_put_options.
struct PutOptions {
  CallOptions call{};
  std::string content_type{};
  std::map<std::string, std::string> metadata{};
  Condition condition{};
  Duration expires_after{};
  bool allow_empty = false;
};

// The options of the calls that read objects. See rasputin_object_options.
struct ObjectOptions {
  CallOptions call{};
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
  std::uint64_t at = 0;
  bool read_index = false;
};

// What a put or a delete did. See rasputin_object_result.
struct ObjectResult {
  bool success = false;
  std::uint64_t version = 0;
  std::uint64_t size = 0;
  std::uint32_t crc32c = 0;
};

namespace detail {

inline rasputin_put_options ToC(const PutOptions& in, const std::vector<rasputin_pair>& metadata) {
  return {ToC(in.call),      Bytes(in.content_type), metadata.data(), metadata.size(),
          ToC(in.condition), in.expires_after.ms(),  in.allow_empty,  {}};
}

inline rasputin_object_options ToC(const ObjectOptions& in) {
  return {ToC(in.call), in.offset, in.length, in.at, in.read_index, {}};
}

inline ObjectInfo From(const rasputin_object_info& in) {
  return {From(in.name),
          in.version,
          in.size,
          in.crc32c,
          From(in.content_type),
          PairsFrom<decltype(ObjectInfo::metadata)>(in.metadata, in.metadata_count),
          in.expires,
          From(in.data)};
}

inline Result<ObjectResult> Take(const Status& status, const rasputin_object_result* in) {
  if (!status) return status.error();
  return ObjectResult{in->success, in->version, in->size, in->crc32c};
}

inline Result<std::optional<ObjectInfo>> Take(const Status& status,
                                              rasputin_object_info* const* info) {
  if (!status) return status.error();
  const Owned<rasputin_object_info> owned(*info, rasputin_object_info_free);
  return owned == nullptr ? std::nullopt : std::optional(From(*owned));
}

}  // namespace detail

// One collection of the type `object`. Client::objects makes it.
class Objects {
 public:
  // Writes up to `capacity` further bytes to `buffer`, and returns their number, or 0 at the end.
  using Source = std::function<Result<std::size_t>(char* buffer, std::size_t capacity)>;
  // Takes the next bytes of an object.
  using Sink = std::function<Status(std::string_view bytes)>;

  // Writes an object as a whole.
  Result<ObjectResult> Put(std::string_view name, std::string_view data,
                           const PutOptions& options = {}) const {
    const auto metadata = detail::AllToC<rasputin_pair>(options.metadata);
    const rasputin_put_options plain = detail::ToC(options, metadata);
    rasputin_object_result out{};
    return detail::Take(
        detail::Check(rasputin_object_put(client_.get(), collection(), detail::Bytes(name),
                                          detail::Bytes(data), &plain, &out)),
        &out);
  }

  // Does the same with the bytes of a source, in memory that does not grow with the object.
  Result<ObjectResult> PutFrom(std::string_view name, const Source& source,
                               const PutOptions& options = {}) const {
    const auto metadata = detail::AllToC<rasputin_pair>(options.metadata);
    const rasputin_put_options plain = detail::ToC(options, metadata);
    Transfer<Source> transfer{source};
    rasputin_object_result out{};
    rasputin_error* const error = rasputin_object_put_from(
        client_.get(), collection(), detail::Bytes(name), Fill, &transfer, &plain, &out);
    return detail::Take(transfer.relay.Finish(error), &out);
  }

  // Does the same with the rest of an open file. See rasputin_object_put_file.
  Result<ObjectResult> PutFile(std::string_view name, int fd,
                               const PutOptions& options = {}) const {
    const auto metadata = detail::AllToC<rasputin_pair>(options.metadata);
    const rasputin_put_options plain = detail::ToC(options, metadata);
    rasputin_object_result out{};
    return detail::Take(detail::Check(rasputin_object_put_file(
                            client_.get(), collection(), detail::Bytes(name), fd, &plain, &out)),
                        &out);
  }

  // Does the same with the rest of a stream. One that cannot be read, or that an earlier read has
  // run to its end, writes nothing. Unless the object is stored, the stream goes back to its
  // position. If it cannot seek and was read, later puts refuse it with kFailedPrecondition.
  Result<ObjectResult> PutFrom(std::string_view name, std::istream& input,
                               const PutOptions& options = {}) const {
    detail::StreamUse use(input, std::ios::in);
    if (const Status usable = use.CheckNotSpent(); !usable) return usable.error();
    if (input.eof()) {
      return Error{Code::kInvalidArgument,
                   "the stream has been read to its end; clear and rewind it",
                   Reason::kInvalidArgument};
    }
    bool checks_device = use.is_at_beginning() && !options.allow_empty;
    const auto read = [&](char* buffer, std::size_t capacity) -> Result<std::size_t> {
      // A short read sets `failbit`, for which the stream may have been told to throw.
      const std::ios::iostate throws = input.exceptions();
      input.exceptions(std::ios::goodbit);
      input.read(buffer, static_cast<std::streamsize>(capacity));
      if (input.gcount() != 0 || input.eof()) use.NoteUse();
      if (input.eof()) input.clear(input.rdstate() & ~std::ios::failbit);
      input.exceptions(throws);
      if (input.fail()) return Error{Code::kAborted, "the stream cannot be read"};
      if (std::exchange(checks_device, false) && input.gcount() == 0 && use.IsDevice()) {
        return Error{Code::kFailedPrecondition,
                     "the stream is a device that gave no byte, so nothing was stored; set "
                     "`allow_empty` to store an empty object",
                     Reason::kFailedPrecondition};
      }
      return static_cast<std::size_t>(input.gcount());
    };
    PutOptions wanted = options;
    wanted.allow_empty |= use.is_at_beginning();  // If it gives no byte, it has the size 0.
    Result<ObjectResult> result = PutFrom(name, read, wanted);
    if (result && result->success) use.NoteCompletion();
    return result;
  }

  // Reads an object into `data` of its description, or returns nothing if there is none.
  Result<std::optional<ObjectInfo>> Get(std::string_view name,
                                        const ObjectOptions& options = {}) const {
    const rasputin_object_options plain = detail::ToC(options);
    rasputin_object_info* info = nullptr;
    return detail::Take(detail::Check(rasputin_object_get(client_.get(), collection(),
                                                          detail::Bytes(name), &plain, &info)),
                        &info);
  }

  // Passes the bytes to a sink instead, in memory that does not grow with the object.
  Result<std::optional<ObjectInfo>> GetTo(std::string_view name, const Sink& sink,
                                          const ObjectOptions& options = {}) const {
    const rasputin_object_options plain = detail::ToC(options);
    Transfer<Sink> transfer{sink};
    rasputin_object_info* info = nullptr;
    rasputin_error* const error = rasputin_object_get_to(
        client_.get(), collection(), detail::Bytes(name), Drain, &transfer, &plain, &info);
    return detail::Take(transfer.relay.Finish(error), &info);
  }

  // Writes the bytes to a stream instead, and flushes it. If a failed call has written a part,
  // later calls refuse the stream with kFailedPrecondition, until the program moves or reopens it.
  Result<std::optional<ObjectInfo>> GetTo(std::string_view name, std::ostream& output,
                                          const ObjectOptions& options = {}) const {
    detail::StreamUse use(output, std::ios::out);
    if (const Status usable = use.CheckNotSpent(); !usable) return usable.error();
    const auto write = [&](std::string_view bytes) -> Status {
      if (output.good()) use.NoteUse();
      if (output.write(bytes.data(), static_cast<std::streamsize>(bytes.size())).flush()) return {};
      return Error{Code::kAborted, "the stream cannot be written"};
    };
    Result<std::optional<ObjectInfo>> result = GetTo(name, write, options);
    if (result) use.NoteCompletion();
    return result;
  }

  // Describes an object, or returns nothing if there is none.
  Result<std::optional<ObjectInfo>> Stat(std::string_view name,
                                         const ObjectOptions& options = {}) const {
    const rasputin_object_options plain = detail::ToC(options);
    rasputin_object_info* info = nullptr;
    return detail::Take(detail::Check(rasputin_object_stat(client_.get(), collection(),
                                                           detail::Bytes(name), &plain, &info)),
                        &info);
  }

  // Removes an object, perhaps only if it has a version.
  Result<ObjectResult> Delete(std::string_view name,
                              std::optional<std::uint64_t> expected_version = std::nullopt,
                              const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_object_result out{};
    rasputin_error* const error =
        rasputin_object_delete(client_.get(), collection(), detail::Bytes(name),
                               detail::ToC(expected_version), &plain, &out);
    return detail::Take(detail::Check(error), &out);
  }

  // Describes the objects whose names begin with `prefix`, in the order of their names.
  Range<ObjectInfo> List(std::string_view prefix = "", const ObjectOptions& options = {}) const {
    return ListByFolder(prefix, "", options);
  }

  // Does the same for one level. Names that agree up to the first `delimiter` behind the prefix
  // give one folder.
  Range<ObjectInfo> ListByFolder(std::string_view prefix = "", std::string_view delimiter = "/",
                                 const ObjectOptions& options = {}) const {
    const rasputin_object_options plain = detail::ToC(options);
    rasputin_object_list* list = nullptr;
    rasputin_error* const error =
        rasputin_object_list_open_by_folder(client_.get(), collection(), detail::Bytes(prefix),
                                            detail::Bytes(delimiter), &plain, &list);
    return detail::RangeOf<ObjectInfo>(error,
                                       detail::Share(client_, list, rasputin_object_list_free),
                                       rasputin_object_list_next, detail::From);
  }

 private:
  friend class Client;

  template <typename Function>
  struct Transfer {
    const Function& function;
    detail::Relay relay{};
  };

  Objects(detail::ClientHandle client, std::string_view collection)
      : client_(std::move(client)), collection_(collection) {}

  static rasputin_error* Fill(void* context, char* buffer, std::size_t capacity,
                              std::size_t* size) noexcept {
    auto* const transfer = static_cast<Transfer<Source>*>(context);
    return transfer->relay.Run([&]() -> Status {
      const Result<std::size_t> filled = transfer->function(buffer, capacity);
      if (!filled) return filled.error();
      *size = *filled;
      return {};
    });
  }

  static rasputin_error* Drain(void* context, const char* data, std::size_t size) noexcept {
    auto* const transfer = static_cast<Transfer<Sink>*>(context);
    return transfer->relay.Run([&] { return transfer->function({data, size}); });
  }

  const char* collection() const { return detail::Text(collection_); }

  detail::ClientHandle client_;
  std::string collection_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_OBJECTS_HPP_
