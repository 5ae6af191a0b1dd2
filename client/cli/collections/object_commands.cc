// See object_commands.h.

#include "client/cli/collections/object_commands.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <limits>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/time_flags.h"
#include "client/objects.h"
#include "client/output/output.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {
namespace {

using object::v1::ObjectInfo;

// Reads operands and flags, and keeps the first mistake. A flag that is not given counts as 0.
class Arguments {
 public:
  explicit Arguments(const Context& context) : context_(context), line_(context.line) {}

  const absl::Status& status() const { return status_; }
  void Refuse(absl::string_view why) { status_.Update(absl::InvalidArgumentError(why)); }

  template <typename Request>
  Request NewRequest() {
    Request request;
    request.set_collection(Collection());
    request.set_name(Operand("NAME"));
    if (request.name().empty()) Refuse("NAME must not be empty");
    return request;
  }
  std::string Collection() {
    if (!line_.Has("collection")) Refuse("name a collection of the type object with --collection");
    return line_.Text("collection");
  }
  std::string Operand(const std::string& what) {
    return Take(BytesOf(line_.Operand(0), context_.hex(), what));
  }
  uint64_t Number(const std::string& flag, uint64_t min) {
    if (!line_.Has(flag)) return 0;
    return Take(line_.Number(flag, min, std::numeric_limits<uint64_t>::max()));
  }
  uint64_t At() { return Take(VersionFlag(line_, "at", Context::NowMs())); }

  object::v1::PutOptions PutOptions() {
    object::v1::PutOptions options;
    options.set_expires_after_ms(Take(MillisecondsFlag(line_, "ttl")));
    if (line_.Has("absent")) options.set_expected_absent(true);
    if (line_.Has("expect-version")) {
      if (line_.Has("absent")) Refuse("give only one of --expect-version and --absent");
      options.set_expected_version(Number("expect-version", 1));
    }
    for (const std::string& type : Texts("content-type")) {
      options.mutable_attributes()->set_content_type(type);
    }
    for (const std::string& pair : Texts("meta")) {
      const size_t sign = pair.find('=');
      if (sign == 0 || sign == std::string::npos) Refuse("write --meta KEY=VALUE");
      auto& metadata = *options.mutable_attributes()->mutable_metadata();
      if (!metadata.insert({pair.substr(0, sign), pair.substr(sign + 1)}).second) {
        Refuse("give each key of --meta only once");
      }
    }
    return options;
  }

 private:
  template <typename Value>
  Value Take(const absl::StatusOr<Value>& value) {
    status_.Update(value.status());
    return value.value_or(Value());
  }
  std::vector<std::string> Texts(const std::string& flag) {
    std::vector<std::string> texts = line_.Texts(flag);
    for (const std::string& text : texts) {
      if (IsUtf8(text)) continue;
      Refuse(absl::StrCat("--", flag, " must be text in UTF-8; see which encoding this terminal ",
                          "has (`locale`)"));
    }
    return texts;
  }

  const Context& context_;
  const CommandLine& line_;
  absl::Status status_;
};

absl::Status FileError(const char* deed, const std::string& path) {
  const char* cause = std::strerror(errno);
  return absl::InvalidArgumentError(
      absl::StrCat("cannot ", deed, " '", Show(path, /*hex=*/false), "': ", cause));
}

// A file that gets its name only when it is whole. A device or a pipe is written directly.
class TargetFile {
 public:
  explicit TargetFile(std::string path) : path_(std::move(path)) {}
  ~TargetFile() {
    if (fd_ >= 0) close(fd_);
    if (!draft_.empty()) unlink(draft_.c_str());
  }
  TargetFile(const TargetFile&) = delete;
  TargetFile& operator=(const TargetFile&) = delete;

  absl::Status Open() {
    struct stat old = {};
    const bool exists = stat(path_.c_str(), &old) == 0;
    if (exists && !S_ISREG(old.st_mode)) {
      fd_ = open(path_.c_str(), O_WRONLY | O_CLOEXEC);
      return Check(fd_ >= 0);
    }
    // Renaming would also replace a file that is protected against writing.
    if (exists && access(path_.c_str(), W_OK) != 0) return Check(false);
    std::error_code error;
    const std::filesystem::path behind_links = std::filesystem::canonical(path_, error);
    if (!error) path_ = behind_links;
    const std::string draft = std::filesystem::path(path_).replace_filename(
        absl::StrCat(".rasputin-", std::random_device()(), ".part"));
    fd_ = open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
               exists ? old.st_mode & 0777 : 0666);
    if (fd_ < 0) return Check(false);
    draft_ = draft;
    if (exists) fchmod(fd_, old.st_mode & 0777);  // The umask may have taken rights away.
    return absl::OkStatus();
  }
  absl::Status Write(absl::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t written = write(fd_, bytes.data(), bytes.size());
      if (written < 0) return Check(false);
      bytes.remove_prefix(static_cast<size_t>(written));
    }
    return absl::OkStatus();
  }
  absl::Status Finish() {
    return Check(draft_.empty() ||
                 (fsync(fd_) == 0 && std::rename(draft_.c_str(), path_.c_str()) == 0));
  }

 private:
  absl::Status Check(bool ok) const { return ok ? absl::OkStatus() : FileError("write", path_); }

  std::string path_;
  std::string draft_;
  int fd_ = -1;
};

std::string ChecksumText(uint32_t crc) { return absl::StrCat(absl::Hex(crc, absl::kZeroPad8)); }

std::string TimeOfVersion(uint64_t version) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(version >> 16)),
                          absl::UTCTimeZone());
}

std::map<std::string, std::string> MetadataOf(const ObjectInfo& info) {
  return {info.attributes().metadata().begin(), info.attributes().metadata().end()};
}

Json NameJson(const std::string& name) {
  Json json;
  SetBytes(&json, "name", name);
  return json;
}

Json InfoJson(const ObjectInfo& info) {
  Json json = NameJson(info.name());
  json["version"] = absl::StrCat(info.version());
  json["size"] = info.size();
  json["crc32c"] = ChecksumText(info.crc32c());
  json["content_type"] = info.attributes().content_type();
  json["metadata"] = MetadataOf(info);
  if (info.expires() != 0) json["expires"] = absl::StrCat(info.expires());
  return json;
}

int Found(const Context& context, const ObjectInfo& info, const std::string& table) {
  Json json = InfoJson(info);
  json["found"] = true;
  context.Write(json, table);
  return kDone;
}

int NotFound(const Context& context, const std::string& name) {
  Json json = NameJson(name);
  json["found"] = false;
  context.Write(json, "");
  context.Note("no such object");
  return kNo;
}

// `version` is that of the change, or after a failure that of the object which is there.
int WriteChange(const Context& context, Json json, bool success, uint64_t version) {
  json["success"] = success;
  if (version != 0) json["version"] = absl::StrCat(version);
  context.Write(json, success ? absl::StrCat("version ", version, "\n") : "");
  if (success) return kDone;
  context.Note(version == 0
                   ? "nothing was changed: no such object"
                   : absl::StrCat("nothing was changed: the object has version ", version));
  return kNo;
}

// Standard output may lead to a file, which must not be replaced.
bool NamesOutput(const std::string& path) {
  return path == "-" || path == "/dev/stdout" || path == "/dev/fd/1" || path == "/proc/self/fd/1";
}

uint64_t BytesAskedFor(const object::v1::GetRequest& request, const ObjectInfo& info) {
  const uint64_t rest = info.size() - std::min(info.size(), request.offset());
  return request.length() == 0 ? rest : std::min(rest, request.length());
}

int GetToOutput(const Context& context, const object::v1::GetRequest& request) {
  std::ostream& out = *context.streams.out;
  bool began = false;
  Progress progress(context, "received", Progress::kBytesOfOutput);
  uint64_t count = 0;
  const auto write = [&](const ObjectInfo& info, absl::string_view bytes) {
    began = true;
    progress.Show(count += bytes.size(), BytesAskedFor(request, info));
    out.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    return out.good() ? absl::OkStatus() : absl::CancelledError();
  };
  const auto info = Objects(context.options).Get(request, write);
  progress.End();
  if (!out.good()) return kRefused;  // RunProgram explains this.
  if (info.ok()) return info->has_value() ? kDone : NotFound(context, request.name());
  if (began) context.Note("what was written is not the whole object");
  return context.Fail(info.status(), false);
}

int GetToFile(const Context& context, const object::v1::GetRequest& request) {
  TargetFile file(context.line.Operand(1));
  absl::Status written = file.Open();
  if (!written.ok()) return context.FailUsage(written);
  Progress progress(context, "received", Progress::kBytes);
  uint64_t count = 0;
  const auto write = [&](const ObjectInfo& info, absl::string_view bytes) {
    progress.Show(count += bytes.size(), BytesAskedFor(request, info));
    written = Interrupt::signal() == 0 ? file.Write(bytes) : absl::CancelledError("interrupted");
    return written;
  };
  const auto info = Objects(context.options).Get(request, write);
  progress.End();
  if (info.ok() && !info->has_value()) return NotFound(context, request.name());
  if (info.ok()) written = file.Finish();
  if (!written.ok()) {
    context.Note(std::string(written.message()));
    return kRefused;
  }
  if (!info.ok()) return context.Fail(info.status(), false);
  return Found(context, **info,
               absl::StrCat(count, " bytes of version ", (*info)->version(), "\n"));
}

}  // namespace

int ObjectPut(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::PutRequest>();
  *request.mutable_options() = arguments.PutOptions();
  request.set_size(arguments.Number("size", 1));
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  const std::string path = context.line.Operand(1);
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  if (!file) return context.FailUsage(FileError("read", path));
  std::istream& in = path == "-" ? *context.streams.in : file;
  Progress progress(context, "sent", Progress::kBytes);
  const uint64_t total = request.size() != 0 || path == "-" ? request.size() : SizeOfFile(path);
  uint64_t count = 0;
  const auto read = [&](char* buffer, size_t size) -> absl::StatusOr<size_t> {
    if (in.read(buffer, static_cast<std::streamsize>(size)).bad()) return FileError("read", path);
    progress.Show(count += static_cast<uint64_t>(in.gcount()), total);
    return static_cast<size_t>(in.gcount());
  };
  const auto response = Objects(context.options).Put(request, read);
  progress.End();
  if (in.bad()) return context.FailUsage(response.status());
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json = NameJson(request.name());
  if (response->success()) {
    json["size"] = response->size();
    json["crc32c"] = ChecksumText(response->crc32c());
  }
  return WriteChange(context, std::move(json), response->success(), response->version());
}

int ObjectGet(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::GetRequest>();
  request.set_at(arguments.At());
  request.set_offset(arguments.Number("offset", 0));
  request.set_length(arguments.Number("length", 1));
  request.set_version(arguments.Number("of-version", 1));
  const bool to_output = context.line.operands().size() < 2 || NamesOutput(context.line.Operand(1));
  if (to_output && context.json) arguments.Refuse("with --output json, name a FILE for the bytes");
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  if (to_output) return GetToOutput(context, request);
  Interrupt interrupt;
  const int code = GetToFile(context, request);
  interrupt.Obey();
  return code;
}

int ObjectStat(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::StatRequest>();
  request.set_at(arguments.At());
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  const auto response = Objects(context.options).Stat(request);
  if (!response.ok()) return context.Fail(response.status(), false);
  if (!response->has_info()) return NotFound(context, request.name());
  const ObjectInfo& info = response->info();
  std::vector<std::vector<std::string>> rows = {{"size", absl::StrCat(info.size())},
                                                {"crc32c", ChecksumText(info.crc32c())},
                                                {"version", absl::StrCat(info.version())},
                                                {"written", TimeOfVersion(info.version())}};
  if (info.expires() != 0) rows.push_back({"expires", TimeOfVersion(info.expires())});
  const std::string& type = info.attributes().content_type();
  if (!type.empty()) rows.push_back({"type", Show(type, /*hex=*/false)});
  for (const auto& [key, value] : MetadataOf(info)) {
    rows.push_back({"meta", Show(absl::StrCat(key, "=", value), /*hex=*/false)});
  }
  return Found(context, info, AlignedTable(rows));
}

int ObjectRm(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::DeleteRequest>();
  request.set_expected_version(arguments.Number("expect-version", 1));
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  const auto response = Objects(context.options).Delete(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  return WriteChange(context, NameJson(request.name()), response->success(),
                     response->success() ? response->version() : response->previous_version());
}

int ObjectLs(const Context& context) {
  Arguments arguments(context);
  object::v1::ListRequest request;
  request.set_collection(arguments.Collection());
  request.set_prefix(arguments.Operand("PREFIX"));
  request.set_at(arguments.At());
  const uint64_t limit = arguments.Number("limit", 0);
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  if (limit <= std::numeric_limits<uint32_t>::max())
    request.set_limit(static_cast<uint32_t>(limit));
  std::ostream& out = *context.streams.out;
  uint64_t count = 0;
  const absl::Status status = Objects(context.options).List(request, [&](const ObjectInfo& info) {
    if (context.json) {
      out << (count == 0 ? "[\n" : ",\n")
          << InfoJson(info).dump(-1, ' ', false, Json::error_handler_t::replace);
    } else {
      out << Show(info.name(), context.hex()) << '\t' << info.size() << '\t'
          << TimeOfVersion(info.version()) << '\n';
    }
    return ++count != limit && out.good();
  });
  if (!status.ok()) return context.Fail(status, false);
  if (context.json) out << (count == 0 ? "[]\n" : "\n]\n");
  return kDone;
}

}  // namespace rasputin::client
