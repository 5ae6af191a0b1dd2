// Lists the objects of folders, and gets or removes them; see object_trees.h.

#include "client/cli/commands/collections/object_trees.h"

#include <functional>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "client/cli/commands/collections/file_download.h"
#include "client/cli/commands/collections/object_paths.h"
#include "client/cli/commands/collections/target_file.h"
#include "client/cli/commands/collections/transfer_pool.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/objects.h"

namespace rasputin::client {
namespace {

const char* AdviceOnStar(const std::string& name) {
  return name.find('*') == std::string::npos
             ? ""
             : "; names have no wildcards, so name a folder with --recursive";
}

// Passes on the object `name`, and with --recursive those in the folder of that name. A name that
// stands for none is a failure.
void ForEachObjectOf(const Context& context, const std::string& name, uint64_t at, Objects* objects,
                     TransferPool* pool,
                     const std::function<void(const object::v1::ObjectInfo&)>& take) {
  const bool recursive = context.line.Has("recursive");
  bool found = false;
  absl::Status status;
  if (!recursive || name != AsFolder(name)) {
    object::v1::StatRequest request;
    request.set_collection(context.line.Text("collection"));
    request.set_name(name);
    request.set_at(at);
    const auto response = objects->Stat(request);
    // A user's permissions may begin within the folder.
    if (!recursive || !absl::IsPermissionDenied(response.status())) status = response.status();
    found = response.ok() && response->has_info();
    if (found) take(response->info());
  }
  if (recursive && status.ok()) {
    object::v1::ListRequest request;
    request.set_collection(context.line.Text("collection"));
    request.set_prefix(AsFolder(name));
    request.set_at(at);
    status = objects->List(request, [&](const object::v1::ObjectInfo& info) {
      found = true;
      take(info);
      return !pool->stopped();
    });
  }
  if (!status.ok()) return pool->Report(name, TransferResult::FailedInCluster(status, false));
  if (found || name.empty()) return;
  pool->Report(name, {kNo, recursive ? absl::StrCat("no such object or folder", AdviceOnStar(name))
                                     : NoSuchObject(context, name, objects)});
}

TransferResult GetIntoFolder(Objects* objects, object::v1::GetRequest request,
                             const object::v1::ObjectInfo& listed, const std::string& root,
                             const std::string& path, const TransferPool::OnProgress& on_progress) {
  TargetFile file;
  absl::Status written = file.FindWithin(root, path);
  if (written.ok() && path == AsFolder(path))
    return file.made_folder() ? TransferResult() : TransferResult::Unchanged();
  if (written.ok() && file.Equals(listed)) return TransferResult::Unchanged();
  if (written.ok()) written = file.Open();
  if (written.ok()) {
    request.set_name(listed.name());
    const FileDownload got = DownloadToFile(
        objects, request, &file, [&](const FileDownload& so_far) { on_progress(so_far.bytes); });
    written = got.written;
    if (written.ok() && !got.read.ok()) return TransferResult::FailedInCluster(got.read, false);
    if (written.ok() && !got.info.has_value()) return {kNo, "it was removed meanwhile"};
    if (written.ok() && got.info.has_value()) {
      file.SetTime(got.info->version());
      written = file.Finish();
    }
  }
  if (written.ok()) return {};
  TransferResult result = TransferResult::Failed(written);
  result.stops = file.disk_is_full();
  return result;
}

// The answer does not depend on the order in which transfers end.
absl::Status CheckPlace(const object::v1::ObjectInfo& info, const std::string& path,
                        FilesInTheWay* files) {
  if (absl::Status status = CheckStaysWithin(path); !status.ok()) return status;
  if (path == AsFolder(path) && info.size() != 0) {
    return absl::InvalidArgumentError(
        "it has bytes, but the name of a folder; get it alone, and name a FILE for it");
  }
  if (files->Admit(path)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "another object has the name of its folder; get that folder to another place");
}

// Counts the objects with these names, and those in the folders of these names.
Loss LossOfFolders(const Context& context, const std::vector<std::string>& names,
                   Objects* objects) {
  Progress progress(context, "objects counted");
  const std::string collection = context.line.Text("collection");
  uint64_t count = 0;
  uint64_t bytes = 0;
  const auto add = [&](const object::v1::ObjectInfo& info) {
    progress.Show(++count);
    bytes += info.size();
    return true;
  };
  absl::Status status;
  for (size_t i = 0; i < names.size() && status.ok(); ++i) {
    object::v1::ListRequest list;
    list.set_collection(collection);
    list.set_prefix(AsFolder(names[i]));
    status = objects->List(list, add);
    if (!status.ok() || names[i] == list.prefix()) continue;
    object::v1::StatRequest stat;
    stat.set_collection(collection);
    stat.set_name(names[i]);
    if (const auto own = objects->Stat(stat); own.ok() && own->has_info()) add(own->info());
  }
  const std::string amount =
      absl::StrCat(Counted(count, "object"), " (", api::SizeText(static_cast<double>(bytes)), ")");
  return {absl::StrCat("remove ", status.ok() ? amount : "the objects", " of collection ",
                       collection, " for good"),
          status};
}

}  // namespace

int GetTree(const Context& context, const object::v1::GetRequest& request,
            const TreeOperands& operands) {
  Objects objects(context.options);
  TransferPool pool(context, TransferPool::kGet, operands.parallel);
  const bool recursive = context.line.Has("recursive");
  for (const std::string& source : operands.sources) {
    if (pool.stopped()) break;
    const std::string folder = AsFolder(source);
    const std::string place = PlaceOfFolder(source, operands.target, operands.sources.size() == 1);
    FilesInTheWay files;
    bool has_own_object = false;
    ForEachObjectOf(
        context, source, request.at(), &objects, &pool, [&](object::v1::ObjectInfo info) {
          const bool is_own = !recursive || info.name().size() < folder.size();
          const std::string path =
              is_own ? LastPart(source) : place + info.name().substr(folder.size());
          absl::Status status = CheckPlace(info, path, &files);
          // The contents of the folder come to lie beside the object that has its name.
          if (has_own_object && place.empty() && LastPart(source) == path.substr(0, path.find('/')))
            status = absl::InvalidArgumentError(
                "another object would be written to the same path; end NAME in a slash");
          has_own_object |= is_own;
          if (!status.ok()) return pool.Report(info.name(), TransferResult::Failed(status));
          info.clear_attributes();
          pool.Add({info.name(), AsFolder(operands.target) + path, info.size(),
                    [&, info, path](const TransferPool::OnProgress& on_progress) {
                      return GetIntoFolder(&objects, request, info, operands.target, path,
                                           on_progress);
                    }});
        });
  }
  return pool.Finish();
}

int RemoveTree(const Context& context, const object::v1::DeleteRequest& request,
               const TreeOperands& operands) {
  Objects objects(context.options);
  if (context.line.Has("recursive") && !context.line.Has("dry-run")) {
    const auto measure = [&] { return LossOfFolders(context, operands.sources, &objects); };
    if (const std::optional<int> refused = Confirm(context, measure)) return *refused;
  }
  TransferPool pool(context, TransferPool::kRemove, operands.parallel);
  const bool lists = context.line.Has("recursive") || context.line.Has("dry-run");
  const auto add = [&](const std::string& name) {
    pool.Add({name, "", 0, [&, name](const TransferPool::OnProgress&) -> TransferResult {
                object::v1::DeleteRequest one = request;
                one.set_name(name);
                const auto response = objects.Delete(one);
                if (!response.ok()) return TransferResult::FailedInCluster(response.status(), true);
                if (response->success() || lists) return {};
                return {kNo, NoSuchObject(context, name, &objects)};
              }});
  };
  for (const std::string& source : operands.sources) {
    if (pool.stopped()) break;
    if (!lists) {
      add(source);  // This needs no permission to read.
      continue;
    }
    ForEachObjectOf(context, source, 0, &objects, &pool,
                    [&](const object::v1::ObjectInfo& info) { add(info.name()); });
  }
  return pool.Finish();
}

std::string NoSuchObject(const Context& context, const std::string& name, Objects* objects) {
  object::v1::ListRequest request;
  request.set_collection(context.line.Text("collection"));
  request.set_prefix(AsFolder(name));
  request.set_limit(1);
  bool is_folder = false;
  const auto take = [&](const object::v1::ObjectInfo& info) {
    is_folder = info.name() != name;
    return false;
  };
  objects->List(request, take).IgnoreError();
  return absl::StrCat("no such object",
                      is_folder ? ", but a folder: add --recursive" : AdviceOnStar(name));
}

}  // namespace rasputin::client
