// See file_download.h.

#include "client/cli/commands/collections/file_download.h"

#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "client/cli/context/interrupt.h"

namespace rasputin::client {
namespace {

// A smaller object comes in one step of the client.
constexpr uint64_t kResumedBytesMin = (8 << 20) + 1;

// Returns nullopt if the bytes that were kept are not those of the object.
std::optional<FileDownload> ContinueDownload(
    Objects* objects, object::v1::GetRequest request, TargetFile* file,
    const std::function<void(const FileDownload&)>& on_progress) {
  const uint64_t kept = file->kept_bytes();
  const bool wants_all = request.offset() == 0 && request.length() == 0;
  if (kept != 0) request.set_offset(kept);
  FileDownload result;
  result.bytes = kept;
  std::optional<uint32_t> crc;  // The client checks the whole only if it reads the whole.
  const auto write = [&](const object::v1::ObjectInfo& info, absl::string_view bytes) {
    if (!result.info.has_value()) {
      result.info = info;
      if (kept == 0 && wants_all && info.size() >= kResumedBytesMin) file->Mark(info.version());
      if (kept != 0 && info.version() == file->kept_version()) crc = file->Checksum();
      if (kept != 0 && !crc.has_value()) return absl::CancelledError();
    }
    if (crc.has_value()) crc = api::Crc32c(bytes, *crc);
    result.written =
        Interrupt::signal() == 0 ? file->Write(bytes) : absl::CancelledError("interrupted");
    result.bytes += bytes.size();
    on_progress(result);
    return result.written;
  };
  result.read = objects->Get(request, write).status();
  if (kept == 0 || !result.info.has_value()) return result;
  const bool differs =
      result.is_whole() && (result.bytes != result.info->size() || crc != result.info->crc32c());
  if (!crc.has_value() || differs) return std::nullopt;
  return result;
}

}  // namespace

FileDownload DownloadToFile(Objects* objects, const object::v1::GetRequest& request,
                            TargetFile* file,
                            const std::function<void(const FileDownload&)>& on_progress) {
  std::optional<FileDownload> result;
  if (file->kept_bytes() != 0 && request.offset() == 0 && request.length() == 0)
    result = ContinueDownload(objects, request, file, on_progress);
  if (!result.has_value()) {
    FileDownload failed;
    failed.written = file->Clear();
    if (!failed.written.ok()) return failed;
    result = ContinueDownload(objects, request, file, on_progress).value_or(failed);
  }
  const bool is_useless = absl::IsInvalidArgument(result->written) ||
                          absl::IsAborted(result->read) || absl::IsDataLoss(result->read);
  result->is_kept = !result->read.ok() && !is_useless && file->Keep();
  return *result;
}

}  // namespace rasputin::client
