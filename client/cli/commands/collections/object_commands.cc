// The commands of the group `object`.
//
// object_trees.h transfers whole folders.

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <initializer_list>
#include <limits>
#include <map>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "api/text/reason.h"
#include "client/cli/commands/collections/file_download.h"
#include "client/cli/commands/collections/local_file.h"
#include "client/cli/commands/collections/object_paths.h"
#include "client/cli/commands/collections/object_trees.h"
#include "client/cli/commands/collections/target_file.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/objects.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {
namespace {

using object::v1::ObjectInfo;

// Reads operands and flags, and keeps the first mistake. A flag that is not given counts as 0.
class Arguments {
 public:
  explicit Arguments(const Context& context) : context_(context), line_(context.line) {}

  const absl::Status& status() const { return status_; }
  void Check(const absl::Status& status) { status_.Update(status); }
  void Refuse(absl::string_view why) { status_.Update(absl::InvalidArgumentError(why)); }

  template <typename Request>
  Request NewRequest() {
    Request request;
    request.set_collection(Collection());
    return request;
  }
  // With --recursive, the empty name is the top folder.
  std::string Name(size_t index) {
    std::string name = Operand("NAME", index);
    if (name.empty() && !line_.Has("recursive")) Refuse("NAME must not be empty");
    return name;
  }
  // Tells whether a flag asks for the way of several objects, even for one.
  bool AsksForTree() const { return line_.Has("recursive") || line_.Has("dry-run"); }
  // Refuses the flags that make sense only for one object.
  TreeOperands Tree(std::vector<std::string> sources, std::string target,
                    std::initializer_list<const char*> flags_of_one) {
    for (const char* flag : flags_of_one) {
      if (!line_.Has(flag)) continue;
      Refuse(absl::StrCat("--", flag, " is for one object, without --recursive and --dry-run"));
    }
    return {std::move(sources), std::move(target), Take(line_.Number("parallel", 1, 256))};
  }
  std::string Collection() {
    if (!line_.Has("collection")) Refuse("name a collection of the type object with --collection");
    return line_.Text("collection");
  }
  std::string Operand(const std::string& what, size_t index = 0) {
    return Take(BytesOf(line_.Operand(index), context_.hex(), what));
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

std::string ChecksumText(uint32_t crc) { return absl::StrCat(absl::Hex(crc, absl::kZeroPad8)); }

std::string TimeOfVersion(uint64_t version) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ",
                          absl::FromUnixMillis(static_cast<int64_t>(version >> 16)),
                          absl::UTCTimeZone());
}

Json NameJson(const std::string& name) {
  Json json;
  SetBytes(&json, "name", name);
  return json;
}

Columns InfoColumns(const ObjectInfo& info) {
  const std::string& type = info.attributes().content_type();
  const std::map<std::string, std::string> metadata(info.attributes().metadata().begin(),
                                                    info.attributes().metadata().end());
  Columns columns(NameJson(info.name()));
  columns.Add("version", "version", absl::StrCat(info.version()))
      .Cell("written", TimeOfVersion(info.version()))
      .Add("size", "size", info.size())
      .Add("crc32c", "crc32c", ChecksumText(info.crc32c()))
      .Add(type.empty() ? "" : "type", "content_type", type, Show(type, /*hex=*/false))
      .Field("metadata", metadata);
  for (const auto& [key, value] : metadata) columns.Cell("meta", Show(key + "=" + value, false));
  if (info.expires() != 0)
    columns.Add("expires", "expires", absl::StrCat(info.expires()), TimeOfVersion(info.expires()));
  return columns;
}

int NotFound(const Context& context, const std::string& name,
             const std::string& sentence = "no such object") {
  Json json = NameJson(name);
  json["found"] = false;
  context.Write(json, "");
  context.Note(sentence);
  return kNo;
}

// `version` is that of the change, or after a failure that of the object which is there.
int WriteChange(const Context& context, Json json, bool success, uint64_t version,
                const std::string& missing = "no such object") {
  json["success"] = success;
  if (version != 0) json["version"] = absl::StrCat(version);
  context.Write(json, success ? absl::StrCat("version ", version, "\n") : "");
  if (success) return kDone;
  context.Note(version == 0
                   ? "nothing was changed: " + missing
                   : absl::StrCat("nothing was changed: the object has version ", version));
  return kNo;
}

// Standard output may lead to a file, which must not be replaced.
bool NamesOutput(const std::string& path) {
  return path == "-" || path == "/dev/stdout" || path == "/dev/fd/1" || path == "/proc/self/fd/1";
}

// Such a source has no name that it could keep in a folder.
bool IsNamelessSource(const std::string& path) {
  return path == "-" || path == "/dev/stdin" || path == "/dev/null" ||
         absl::StartsWith(path, "/dev/fd/") || absl::StartsWith(path, "/proc/self/fd/");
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
  Objects objects(context.options);
  const auto info = objects.Get(request, write);
  progress.End();
  if (!out.good()) return kRefused;  // RunProgram explains this.
  if (info.ok() && info->has_value()) return kDone;
  if (info.ok())
    return NotFound(context, request.name(), NoSuchObject(context, request.name(), &objects));
  if (began) context.Note("the output holds only a part of the object");
  return context.Fail(info.status(), false);
}

int GetToFile(const Context& context, const object::v1::GetRequest& request,
              const std::string& target, bool into_folder) {
  Objects objects(context.options);
  if (std::error_code error; into_folder && !std::filesystem::exists(target, error)) {
    // A mistyped name must not leave a new folder behind.
    object::v1::StatRequest stat;
    stat.set_collection(request.collection());
    stat.set_name(request.name());
    stat.set_at(request.at());
    const auto found = objects.Stat(stat);
    if (!found.ok()) return context.Fail(found.status(), false);
    if (!found->has_info() && request.version() == 0)
      return NotFound(context, request.name(), NoSuchObject(context, request.name(), &objects));
  }
  TargetFile file;
  const std::string part = LastPart(request.name());
  absl::Status written =
      into_folder ? file.FindWithin(target, part.empty() ? "/" : part) : file.Find(target);
  if (written.ok()) written = file.Open();
  if (!written.ok()) return context.FailUsage(written);
  Progress progress(context, "received", Progress::kBytes);
  const FileDownload got =
      DownloadToFile(&objects, request, &file, [&](const FileDownload& so_far) {
        progress.Show(so_far.bytes, BytesAskedFor(request, so_far.info.value_or(ObjectInfo())));
      });
  progress.End();
  written = got.is_whole() ? file.Finish() : got.written;
  if (got.is_kept) context.Note("run the command again to continue the download where it stopped");
  if (!written.ok()) {
    context.Note(std::string(written.message()));
    return kRefused;
  }
  if (!got.read.ok()) return context.Fail(got.read, false);
  if (!got.info.has_value())
    return NotFound(context, request.name(), NoSuchObject(context, request.name(), &objects));
  return context.Print({InfoColumns(*got.info).Field("found", true).json(),
                        absl::StrCat(got.bytes, " bytes of version ", got.info->version(), "\n")});
}

// Finds the mistakes that can be seen before any byte is sent.
absl::Status CheckSourceFile(const Context& context, const std::string& path) {
  std::error_code error;
  const bool is_folder = std::filesystem::is_directory(path, error);
  if (!error && (!is_folder || context.line.Has("recursive"))) return absl::OkStatus();
  const absl::Status mistake = LocalFileError("read", path, error ? error.value() : EISDIR);
  const bool has_order_of_cp = std::filesystem::exists(context.line.Operand(0), error);
  return absl::InvalidArgumentError(
      absl::StrCat(mistake.message(), is_folder ? "; add --recursive" : "",
                   has_order_of_cp ? "; note that NAME comes first, and the files follow" : ""));
}

int PutFromFile(const Context& context, const object::v1::PutRequest& request,
                const std::string& path) {
  const bool is_input = path == "-";
  const LocalFile file(is_input ? -1 : open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!is_input && !file.is_open()) return context.FailUsage(LocalFileError("read", path));
  Progress progress(context, "sent", Progress::kBytes);
  const uint64_t size = is_input ? context.streams.in_bytes : SizeOfFile(path);
  const auto show = [&](uint64_t bytes) {
    progress.Show(bytes, request.size() != 0 ? request.size() : size);
  };
  std::istream& in = *context.streams.in;
  uint64_t count = 0;
  const auto read = [&](char* buffer, size_t room) -> absl::StatusOr<size_t> {
    if (in.read(buffer, static_cast<std::streamsize>(room)).bad())
      return LocalFileError("read", path);
    show(count += static_cast<uint64_t>(in.gcount()));
    return static_cast<size_t>(in.gcount());
  };
  Objects objects(context.options);
  // A user who names /dev/null means it, but standard input is also that by accident.
  const SourceOptions source = {context.line.Has("allow-empty") || path == "/dev/null"};
  const auto response =
      is_input && !context.streams.in_file
          ? objects.Put(request, read, source)
          : objects.PutFile(request, is_input ? STDIN_FILENO : file.fd(), show, source);
  progress.End();
  if (in.bad()) return context.FailUsage(response.status());
  if (api::IsBecause(response.status(), api::Reason::kEmptyInput)) {
    context.Note(
        "the input gave no byte, so nothing was changed: check the program that writes it, or add "
        "--allow-empty to store an empty object");
    return kRefused;
  }
  if (!response.ok()) return context.Fail(response.status(), true);
  Json json = NameJson(request.name());
  if (response->success()) {
    json["size"] = response->size();
    json["crc32c"] = ChecksumText(response->crc32c());
  }
  return WriteChange(context, std::move(json), response->success(), response->version());
}

}  // namespace

int ObjectPut(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::PutRequest>();
  *request.mutable_options() = arguments.PutOptions();
  request.set_size(arguments.Number("size", 1));
  const std::string name = arguments.Name(0);
  const std::vector<std::string> paths(context.line.operands().begin() + 1,
                                       context.line.operands().end());
  const bool is_tree = paths.size() > 1 || arguments.AsksForTree();
  // A binary name may end in the byte of a slash by chance.
  const bool into_folder =
      absl::EndsWith(name, "/") && (is_tree || !(context.hex() || IsNamelessSource(paths[0])));
  for (const std::string& path : paths) {
    if (path != "-") {
      arguments.Check(CheckSourceFile(context, path));
    } else if (is_tree) {
      arguments.Refuse(
          "standard input has no name: put it alone, without --recursive and --dry-run");
    }
  }
  if (is_tree && !into_folder && !context.line.Has("recursive"))
    arguments.Refuse("NAME must be a folder for this: end it in a slash");
  if (!is_tree) {
    if (!arguments.status().ok()) return context.FailUsage(arguments.status());
    request.set_name(into_folder ? name + LastPart(paths[0]) : name);
    return PutFromFile(context, request, paths[0]);
  }
  for (const absl::string_view part : absl::StrSplit(name, '/')) {
    if (part != "." && part != "..") continue;
    arguments.Refuse(
        "NAME has the part '.' or '..', which the collection would keep: leave it out, or write '' "
        "for the top; note that NAME comes first, and the files follow");
  }
  arguments.Check(CheckSourcesDiffer(paths));
  const TreeOperands operands =
      arguments.Tree(paths, name, {"expect-version", "size", "allow-empty"});
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  return PutTree(context, request, operands);
}

int ObjectGet(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::GetRequest>();
  request.set_at(arguments.At());
  request.set_offset(arguments.Number("offset", 0));
  request.set_length(arguments.Number("length", 1));
  request.set_version(arguments.Number("of-version", 1));
  const std::vector<std::string>& typed = context.line.operands();
  const std::string target = typed.size() < 2 ? "-" : typed.back();
  std::vector<std::string> names = {arguments.Name(0)};
  while (names.size() + 1 < typed.size()) names.push_back(arguments.Name(names.size()));
  const bool is_tree = names.size() > 1 || arguments.AsksForTree();
  const bool to_output = NamesOutput(target);
  std::error_code error;
  const bool is_folder = std::filesystem::is_directory(target, error);
  const bool into_folder = is_folder || absl::EndsWith(target, "/");
  if (is_tree &&
      (to_output || target.empty() || (!into_folder && !context.line.Has("recursive")))) {
    arguments.Refuse("the last operand must be a folder for this, such as . or one with a slash");
  } else if (is_tree && !is_folder &&
             std::filesystem::exists(target.substr(0, target.find_last_not_of('/') + 1), error)) {
    arguments.Check(LocalFileError("write into", target, ENOTDIR));
  }
  if (to_output && context.json) arguments.Refuse("with --output json, name a FILE for the bytes");
  arguments.Check(CheckSourcesDiffer(names));
  TreeOperands operands;
  if (is_tree) operands = arguments.Tree(names, target, {"offset", "length", "of-version"});
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  if (!is_tree) request.set_name(names[0]);
  if (to_output) return GetToOutput(context, request);
  Interrupt interrupt;
  const int code = is_tree ? GetTree(context, request, operands)
                           : GetToFile(context, request, target, into_folder);
  interrupt.Obey();
  return code;
}

int ObjectStat(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::StatRequest>();
  request.set_name(arguments.Name(0));
  request.set_at(arguments.At());
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  const auto response = Objects(context.options).Stat(request);
  if (!response.ok()) return context.Fail(response.status(), false);
  if (!response->has_info()) return NotFound(context, request.name());
  Columns columns = InfoColumns(response->info()).Field("found", true);
  columns.Keep({"size", "crc32c", "version", "written", "expires", "type", "meta"});
  return context.Print(columns.Description());
}

int ObjectRm(const Context& context) {
  Arguments arguments(context);
  auto request = arguments.NewRequest<object::v1::DeleteRequest>();
  request.set_expected_version(arguments.Number("expect-version", 1));
  std::vector<std::string> names;
  while (names.size() < context.line.operands().size())
    names.push_back(arguments.Name(names.size()));
  const bool has_empty = std::find(names.begin(), names.end(), "") != names.end();
  arguments.Check(
      CheckAll(context, has_empty && context.line.Has("recursive"), "objects of the collection"));
  const bool is_tree = names.size() > 1 || arguments.AsksForTree();
  TreeOperands operands;
  if (is_tree) operands = arguments.Tree(names, "", {"expect-version"});
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  if (is_tree) return RemoveTree(context, request, operands);
  request.set_name(names[0]);
  Objects objects(context.options);
  const auto response = objects.Delete(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  return WriteChange(
      context, NameJson(request.name()), response->success(),
      response->success() ? response->version() : response->previous_version(),
      response->previous_version() == 0 ? NoSuchObject(context, names[0], &objects) : "");
}

int ObjectLs(const Context& context) {
  Arguments arguments(context);
  object::v1::ListRequest request;
  request.set_collection(arguments.Collection());
  request.set_prefix(arguments.Operand("PREFIX"));
  request.set_at(arguments.At());
  if (context.line.Has("folders")) request.set_delimiter("/");
  if (context.line.Has("folders") && context.line.Has("recursive"))
    arguments.Refuse("give only one of --folders and --recursive");
  const uint64_t limit = arguments.Number("limit", 0);
  if (!arguments.status().ok()) return context.FailUsage(arguments.status());
  if (limit <= std::numeric_limits<uint32_t>::max())
    request.set_limit(static_cast<uint32_t>(limit));
  std::ostream& out = *context.streams.out;
  uint64_t count = 0;
  const auto show = [&](const Json& json, const std::string& line) {
    if (context.json) {
      out << (count == 0 ? "[\n" : ",\n")
          << json.dump(-1, ' ', false, Json::error_handler_t::replace);
    } else {
      out << line << '\n';
    }
    return ++count != limit && out.good();
  };
  const auto take = [&](const ObjectInfo& info) {
    if (context.json) return show(InfoColumns(info).json(), "");
    return show({}, absl::StrCat(Show(info.name(), context.hex()), "\t", info.size(), "\t",
                                 TimeOfVersion(info.version())));
  };
  const auto take_folder = [&](const std::string& folder) {
    Json json = NameJson(folder);
    json["folder"] = true;
    return show(json, Show(folder, context.hex()) + "\t-\t-");
  };
  const absl::Status status = Objects(context.options).ListByFolder(request, take, take_folder);
  if (!status.ok()) return context.Fail(status, false);
  if (context.json) out << (count == 0 ? "[]\n" : "\n]\n");
  return kDone;
}

}  // namespace rasputin::client
