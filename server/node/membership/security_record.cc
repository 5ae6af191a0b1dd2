// See security_record.h.

#include "server/node/membership/security_record.h"

#include <glog/logging.h>

#include <chrono>

#include "absl/status/status.h"
#include "server/node/storage/security_marker.h"

namespace rasputin::server {

void SecurityRecord::Start() {
  if (auto marked = ReadSecurityMarker(storage_dir_); marked.ok()) marked_ = *std::move(marked);
  Update();
}

void SecurityRecord::Update() {
  if (scheduler_->shutting_down()) return;
  Fingerprints trusted = trusted_();
  if (trusted.empty()) trusted = {kMarkerOfCertificates};
  if (trusted != marked_) {
    const absl::Status written = WriteSecurityMarker(storage_dir_, trusted);
    if (written.ok()) marked_ = std::move(trusted);
    LOG_IF(WARNING, !written.ok() && !has_warned_)
        << "The store cannot note that it is secured (" << written.message()
        << "). Free or repair its disk. event=security-not-marked";
    has_warned_ = !written.ok();
  }
  scheduler_->AddAfter(std::chrono::seconds(1), [this] { Update(); });
}

}  // namespace rasputin::server
