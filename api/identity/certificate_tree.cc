// See certificate_tree.h.

#include "api/identity/certificate_tree.h"

#include <openssl/x509.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/identity/certificate.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/names.h"
#include "api/identity/openssl_scope.h"
#include "api/identity/secret_file.h"

namespace rasputin::api {
namespace {

using Folders = CertificateTree::Folders;

constexpr int64_t kUserDays = 365;
constexpr int64_t kNodeDays = 5 * kUserDays;
constexpr int64_t kAuthorityDays = 20 * kUserDays;

constexpr char kTrustedFile[] = "authority/ca.crt";
constexpr char kSignerFile[] = "authority/ca.key";
// Between the steps add and switch, this file holds the new authority's key and certificate.
constexpr char kNextFile[] = "authority/next.key";

template <typename... Parts>
absl::Status Refused(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

std::string Inside(const std::string& folder, const std::string& name) {
  return absl::StrCat(folder, absl::EndsWith(folder, "/") ? "" : "/", name);
}

// What cannot be examined counts as existing, so that it is neither skipped nor overwritten.
bool Exists(const std::string& path) {
  struct stat info;
  return lstat(path.c_str(), &info) == 0 || (errno != ENOENT && errno != ENOTDIR);
}

absl::Status FolderError(const std::string& path, std::error_code error) {
  if (!error) return absl::OkStatus();
  return Refused("the folder ", path, " cannot be used (", error.message(),
                 "); check its path, owner and disk");
}

absl::Status MakeFolder(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  return FolderError(path, error);
}

absl::Status WriteAuthorities(const std::string& folder, const std::string& pem) {
  if (absl::Status made = MakeFolder(folder); !made.ok()) return made;
  return ReplaceFile(Inside(folder, kAuthoritiesFile), pem, 0644);
}

// If the file holds any authority of `old_pem`, those of `new_pem` take their place, and the result
// is true. Other authorities stay.
absl::StatusOr<bool> Exchange(const std::string& file, const std::string& old_pem,
                              const std::string& new_pem) {
  const auto listed = ReadCertificates(file);
  if (absl::IsNotFound(listed.status())) return false;
  if (!listed.ok()) return Refused(listed.status().message());
  std::string others;
  for (const CertificatePtr& authority : *listed) {
    const std::string pem = CertificatePem(authority.get());
    if (!absl::StrContains(old_pem, pem)) others += pem;
  }
  if (others == CertificatesPem(*listed)) return false;
  if (absl::Status written = ReplaceFile(file, new_pem + others, 0644); !written.ok())
    return written;
  return true;
}

// The certificate comes last. If the writing breaks off, the same command therefore does it again.
absl::Status WritePair(const Authority& signer, const Identity& holder, Validity validity,
                       const std::string& folder) {
  const absl::StatusOr<IssuedCertificate> pair = signer.Issue(holder, validity);
  if (!pair.ok()) return pair.status();
  absl::Status written = ReplaceFile(Inside(folder, kKeyFile), pair->key_pem, 0600);
  if (!written.ok()) return written;
  return ReplaceFile(Inside(folder, kCertificateFile), pair->certificate_pem, 0644);
}

absl::StatusOr<Authority> ReadAuthority(const std::string& certificates_file,
                                        const std::string& key_file) {
  const absl::StatusOr<std::string> certificates = ReadPublicFile(certificates_file);
  if (!certificates.ok()) return certificates.status();
  const absl::StatusOr<std::string> key = ReadSecretFile(key_file);
  if (!key.ok()) return key.status();
  absl::StatusOr<Authority> authority = Authority::Restore(*certificates, *key);
  if (!authority.ok()) return Refused(key_file, ": ", authority.status().message());
  return authority;
}

absl::StatusOr<std::string> FolderOf(const std::string& tree, const CertificateOrder& order) {
  const Identity& holder = order.holder;
  if (holder.hosts.empty()) {
    if (absl::Status name = CheckName("user", holder.user); !name.ok()) return name;
  }
  if (!order.folder.empty()) return order.folder;
  // A shell would expand a star, and scp would take a colon for the end of a host.
  const std::string name = holder.is_node()
                               ? absl::StrReplaceAll(holder.hosts[0], {{"*", "_"}, {":", "_"}})
                               : holder.user;
  if (name == kAuthorityFolder || name == kPublicFolder ||
      (name == kRootUser && holder.is_node())) {
    return absl::InvalidArgumentError(
        absl::StrCat("the folder ", Inside(tree, name), " is reserved; use `rasputin certs ",
                     holder.is_node() ? "node " : "user ", name, " --out FOLDER`"));
  }
  return Inside(tree, name);
}

// Returns whom the new certificate names, if the order may write into the folder. The key id is
// that of the old certificate.
absl::StatusOr<Identity> HolderFor(const CertificateOrder& order, const std::string& folder) {
  if (Exists(Inside(folder, "ca.key"))) {
    return Refused(folder, " holds an authority; choose another folder with --out");
  }
  if (!Exists(Inside(folder, kCertificateFile))) {
    if (order.renew) return Refused(folder, " has no certificate to renew; leave out --renew");
    if (!order.folder.empty() &&
        (Exists(Inside(folder, kKeyFile)) || Exists(Inside(folder, kAuthoritiesFile)))) {
      return Refused(folder,
                     " holds a ca.crt or tls.key already; choose another folder with --out");
    }
    return order.holder;
  }
  absl::StatusOr<Identity> old = ReadIdentity(folder);
  if (!old.ok()) return Refused(old.status().message(), ". Or remove the folder and issue it anew");
  const std::vector<std::string>& hosts = order.holder.hosts;
  if (old->user != order.holder.user ||
      (old->is_node() && std::count(old->hosts.begin(), old->hosts.end(), hosts[0]) == 0)) {
    return Refused(folder, " belongs to another node or user; choose another folder with --out");
  }
  if (!order.renew) return Refused(folder, " has a certificate already; add --renew to replace it");
  if (hosts.size() != 1) old->hosts = hosts;
  return old;
}

}  // namespace

CertificateTree::CertificateTree(std::string path, int64_t now_seconds, Authority signer,
                                 std::vector<CertificatePtr> trusted)
    : path_(std::move(path)),
      now_seconds_(now_seconds),
      signer_(std::move(signer)),
      trusted_(std::move(trusted)) {}

absl::StatusOr<Folders> CertificateTree::Create(const std::string& path, const std::string& cluster,
                                                const std::vector<CertificateOrder>& orders,
                                                int64_t now_seconds) {
  const std::string home = Inside(path, kAuthorityFolder);
  if (Exists(home)) {
    return Refused(home,
                   " exists already, and is never overwritten; add to it with `rasputin certs "
                   "node` or `certs user`, change it with `certs rotate`, or choose another --dir");
  }
  std::set<std::string> planned = {Inside(path, kPublicFolder)};
  int64_t days = kAuthorityDays;
  for (const CertificateOrder& order : orders) {
    const absl::StatusOr<std::string> folder = FolderOf(path, order);
    if (!folder.ok()) return folder.status();
    if (!planned.insert(*folder).second) {
      return absl::InvalidArgumentError(absl::StrCat(
          "two nodes would get the folder ", *folder,
          "; give each a first name of its own, as in node1+127.0.0.1,node2+127.0.0.1"));
    }
    days = std::max(days, order.days);
  }
  for (const std::string& folder : planned) {
    if (Exists(folder)) return Refused(folder, " exists already; choose another --dir");
  }
  const absl::StatusOr<Authority> signer =
      Authority::Create(cluster, Validity::Days(now_seconds, days));
  if (!signer.ok()) return signer.status();

  absl::Status status = MakeFolder(path);
  if (status.ok() && mkdir(home.c_str(), 0700) != 0)
    status = FolderError(home, {errno, std::generic_category()});
  if (status.ok()) status = WriteSecretFile(Inside(path, kSignerFile), signer->key_pem());
  if (status.ok()) status = WriteAuthorities(home, signer->certificate_pem());
  if (status.ok())
    status = WriteAuthorities(Inside(path, kPublicFolder), signer->certificate_pem());
  if (!status.ok()) return status;

  const absl::StatusOr<CertificateTree> tree = Open(path, now_seconds);
  if (!tree.ok()) return tree.status();
  Folders folders;
  for (const CertificateOrder& order : orders) {
    const absl::StatusOr<std::string> folder = tree->Issue(order);
    if (!folder.ok()) return folder.status();
    folders.push_back(*folder);
  }
  return folders;
}

absl::StatusOr<CertificateTree> CertificateTree::Open(const std::string& path,
                                                      int64_t now_seconds) {
  if (!Exists(Inside(path, kAuthorityFolder))) {
    return Refused("there is no authority in ", path,
                   "; pass the folder that `rasputin certs create` wrote as --dir");
  }
  absl::StatusOr<std::vector<CertificatePtr>> trusted =
      ReadCertificates(Inside(path, kTrustedFile));
  if (!trusted.ok()) return Refused(trusted.status().message());
  absl::StatusOr<Authority> signer =
      ReadAuthority(Inside(path, kTrustedFile), Inside(path, kSignerFile));
  if (!signer.ok()) return signer.status();
  return CertificateTree(path, now_seconds, *std::move(signer), *std::move(trusted));
}

absl::StatusOr<Folders> CertificateTree::List(const std::string& path) {
  Folders folders;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().filename() != kAuthorityFolder && Exists(entry->path() / kAuthoritiesFile)) {
      folders.push_back(entry->path());
    }
  }
  if (error) return FolderError(path, error);
  std::sort(folders.begin(), folders.end());
  return folders;
}

absl::StatusOr<std::string> CertificateTree::Issue(const CertificateOrder& order,
                                                   std::string* old_key_id) const {
  absl::StatusOr<std::string> folder = FolderOf(path_, order);
  if (!folder.ok()) return folder;
  absl::StatusOr<Identity> holder = HolderFor(order, *folder);
  if (!holder.ok()) return holder.status();
  if (old_key_id != nullptr) *old_key_id = holder->key_id;
  holder->cluster = signer_.cluster();
  if (const int64_t end = ExpiresAtSeconds(signer_.certificate()); end <= now_seconds_) {
    return Refused("the authority expired on ", DateText(end),
                   "; change it, beginning with `rasputin certs rotate add`");
  }
  // A folder of the tree keeps the authorities that the operator has added. One elsewhere does not,
  // since it may have missed the removal of an old authority.
  std::string authorities = CertificatesPem(trusted_);
  if (const auto listed = ReadCertificates(Inside(*folder, kAuthoritiesFile));
      listed.ok() && order.folder.empty()) {
    const std::string pem = CertificatesPem(*listed);
    if (absl::StrContains(pem, authorities)) authorities = pem;
  }
  const int64_t usual_days = holder->is_node() ? kNodeDays : kUserDays;
  const Validity validity = Validity::Days(now_seconds_, order.days != 0 ? order.days : usual_days);
  absl::Status status = WriteAuthorities(*folder, authorities);
  if (status.ok()) status = WritePair(signer_, *holder, validity, *folder);
  if (!status.ok()) return status;
  return folder;
}

absl::StatusOr<Folders> CertificateTree::AddAuthority() const {
  const std::string file = Inside(path_, kNextFile);
  if (!Exists(file)) {
    if (trusted_.size() > 1) {
      return Refused(
          "the last change of the authority is not complete; end it with `rasputin certs rotate "
          "finish`");
    }
    const absl::StatusOr<Authority> made =
        Authority::Create(signer_.cluster(), Validity::Days(now_seconds_, kAuthorityDays));
    if (!made.ok()) return made.status();
    absl::Status written = ReplaceFile(file, made->key_pem() + made->certificate_pem(), 0600);
    if (!written.ok()) return written;
  }
  const absl::StatusOr<Authority> next = ReadAuthority(file, file);
  if (!next.ok()) return next.status();
  return Distribute(signer_.certificate_pem() + next->certificate_pem());
}

absl::StatusOr<Folders> CertificateTree::SwitchAuthority() const {
  if (trusted_.size() == 1) {
    return Refused("the folders trust no new authority yet; run `rasputin certs rotate add` first");
  }
  if (const std::string next = Inside(path_, kNextFile); Exists(next)) {
    // The old key is given up only for one that works.
    if (const auto usable = ReadAuthority(Inside(path_, kTrustedFile), next); !usable.ok())
      return usable.status();
    std::error_code error;
    std::filesystem::rename(next, Inside(path_, kSignerFile), error);
    if (error) return FolderError(Inside(path_, kAuthorityFolder), error);
  }
  const absl::StatusOr<Authority> signer =
      ReadAuthority(Inside(path_, kTrustedFile), Inside(path_, kSignerFile));
  if (!signer.ok()) return signer.status();
  const absl::StatusOr<Folders> folders = List(path_);
  if (!folders.ok()) return folders.status();
  Folders switched;
  for (const std::string& folder : *folders) {
    const absl::StatusOr<CertificatePtr> old = OwnCertificate(folder);
    if (!old.ok()) return old.status();
    if (*old == nullptr) continue;
    switched.push_back(folder);
    if (signer->HasSigned(old->get())) continue;
    const absl::StatusOr<Identity> holder = ReadIdentity(folder);
    if (!holder.ok()) return holder.status();
    // The new certificate lasts as long as the old one was made to, without its day of backdating.
    const int64_t days =
        (holder->expires_at_seconds - ValidFromSeconds(old->get())) / Validity::kDaySeconds - 1;
    absl::Status written = WritePair(
        *signer, *holder, Validity::Days(now_seconds_, std::max<int64_t>(days, 1)), folder);
    if (!written.ok()) return written;
  }
  return switched;
}

absl::StatusOr<Folders> CertificateTree::RemoveOldAuthority() const {
  constexpr char kSwitchFirst[] =
      " still uses the old authority; run `rasputin certs rotate switch` first";
  if (Exists(Inside(path_, kNextFile))) return Refused(path_, kSwitchFirst);
  const absl::StatusOr<Folders> folders = List(path_);
  if (!folders.ok()) return folders.status();
  for (const std::string& folder : *folders) {
    const absl::StatusOr<CertificatePtr> own = OwnCertificate(folder);
    if (!own.ok()) return own.status();
    if (*own != nullptr && !signer_.HasSigned(own->get())) return Refused(folder, kSwitchFirst);
  }
  if (trusted_.size() == 1) {
    return Refused(
        "there is no old authority to remove; a change begins with `rasputin certs rotate add`");
  }
  return Distribute(signer_.certificate_pem());
}

absl::StatusOr<Folders> CertificateTree::Distribute(const std::string& authorities_pem) const {
  const absl::StatusOr<Folders> folders = List(path_);
  if (!folders.ok()) return folders.status();
  const std::string ours = CertificatesPem(trusted_) + authorities_pem;
  Folders changed;
  for (const std::string& folder : *folders) {
    bool any = false;
    for (const char* name : {kAuthoritiesFile, kClientAuthoritiesFile}) {
      const absl::StatusOr<bool> done = Exchange(Inside(folder, name), ours, authorities_pem);
      if (!done.ok()) return done.status();
      any |= *done;
    }
    if (any) changed.push_back(folder);
  }
  absl::Status written = WriteAuthorities(Inside(path_, kAuthorityFolder), authorities_pem);
  if (!written.ok()) return written;
  return changed;
}

absl::StatusOr<CertificatePtr> CertificateTree::OwnCertificate(const std::string& folder) const {
  auto chain = ReadCertificates(Inside(folder, kCertificateFile));
  if (absl::IsNotFound(chain.status())) return CertificatePtr();
  if (!chain.ok()) return Refused(chain.status().message());
  const ErrorQueueCleaner cleaner;
  for (const CertificatePtr& authority : trusted_) {
    if (X509_verify(chain->front().get(), X509_get0_pubkey(authority.get())) == 1)
      return std::move(chain->front());
  }
  return CertificatePtr();
}

}  // namespace rasputin::api
