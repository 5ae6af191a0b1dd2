// The commands about users and roles.
//
// grant_text.h reads and writes their grants.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "api/identity/identity.h"
#include "api/identity/names.h"
#include "client/auth.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/security/grant_text.h"
#include "client/cli/commands/security/limit_flags.h"
#include "client/cli/commands/security/permissions_change.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {
namespace {

using type::v1::Grant;
using type::v1::Role;
using type::v1::User;

// A role is a list of grants, and a user a list of roles. These two say where they differ.
struct Roles {
  using Item = Grant;
  using PutRequest = auth::v1::PutRoleRequest;
  using DeleteRequest = auth::v1::DeleteRoleRequest;
  static constexpr const char* kKind = "role";
  static constexpr const char* kAddFlag = "allow";
  static constexpr auto kList = &Auth::ListRoles;
  static constexpr auto kPut = &Auth::PutRole;
  static constexpr auto kDelete = &Auth::DeleteRole;

  static Role* RecordOf(PutRequest* request) { return request->mutable_role(); }
  static auto* ItemsOf(Role* role) { return role->mutable_grants(); }
  static std::string TextOf(const Grant& grant) { return GrantText(grant); }
  static absl::StatusOr<std::vector<Grant>> Parse(const std::string& text) {
    return ParseGrants(text);
  }
};

struct Users {
  using Item = std::string;
  using PutRequest = auth::v1::PutUserRequest;
  using DeleteRequest = auth::v1::DeleteUserRequest;
  static constexpr const char* kKind = "user";
  static constexpr const char* kAddFlag = "role";
  static constexpr auto kList = &Auth::ListUsers;
  static constexpr auto kPut = &Auth::PutUser;
  static constexpr auto kDelete = &Auth::DeleteUser;

  static User* RecordOf(PutRequest* request) { return request->mutable_user(); }
  static auto* ItemsOf(User* user) { return user->mutable_roles(); }
  static std::string TextOf(const std::string& role) { return role; }
  static absl::StatusOr<std::vector<std::string>> Parse(const std::string& text) {
    std::vector<std::string> names = SplitList(text);
    if (names.empty()) return api::CheckName("role", text);
    for (std::string& name : names) {
      absl::StripAsciiWhitespace(&name);
      if (absl::Status status = api::CheckName("role", name); !status.ok()) return status;
    }
    return names;
  }
};

// Holds the items that the flags add and remove, and the limit that they give a user.
template <typename Kind>
class Edit {
 public:
  absl::Status Read(const CommandLine& line) {
    absl::Status status = api::CheckName(Kind::kKind, line.Operand(0));
    status.Update(ReadFlag(line, Kind::kAddFlag, &added_));
    status.Update(ReadFlag(line, "remove", &removed_));
    status.Update(limit_.Read(line));
    return status;
  }

  bool empty() const { return added_.empty() && removed_.empty() && limit_.empty(); }
  const LimitFlags& limit() const { return limit_; }
  Confirmation confirmation() const {
    return removed_.empty() ? Confirmation::kWithFlag : Confirmation::kRequired;
  }

  // Returns false if an item to remove is not there. Whoever mistypes must not believe it gone.
  template <typename Record>
  bool ApplyTo(Record* record) const {
    auto* items = Kind::ItemsOf(record);
    std::set<std::string> held;
    for (const auto& item : *items) held.insert(Kind::TextOf(item));
    const auto is_missing = [&](const auto& item) { return held.count(Kind::TextOf(item)) == 0; };
    if (std::any_of(removed_.begin(), removed_.end(), is_missing)) return false;
    for (const auto& item : removed_) held.erase(Kind::TextOf(item));
    items->erase(std::remove_if(items->begin(), items->end(), is_missing), items->end());
    for (const auto& item : added_) {
      if (held.insert(Kind::TextOf(item)).second) *items->Add() = item;
    }
    if constexpr (std::is_same_v<Record, User>) limit_.ApplyTo(record);
    return true;
  }

 private:
  using Items = std::vector<typename Kind::Item>;

  static absl::Status ReadFlag(const CommandLine& line, const std::string& flag, Items* items) {
    const std::vector<std::string> texts = line.Texts(flag);
    for (size_t i = 0; i < texts.size(); ++i) {
      const absl::StatusOr<Items> parsed = Kind::Parse(texts[i]);
      if (!parsed.ok()) {
        const std::string which = texts.size() == 1 ? "" : absl::StrCat(" number ", i + 1);
        return absl::InvalidArgumentError(
            absl::StrCat("flag --", flag, which, ": ", parsed.status().message()));
      }
      items->insert(items->end(), parsed->begin(), parsed->end());
    }
    return absl::OkStatus();
  }

  Items added_;
  Items removed_;
  LimitFlags limit_;
};

void NoteMissing(const Context& context, const std::string& kind) {
  const std::string name = context.line.Operand(0);
  context.Note(
      kind == "user" && name == api::kRootUser
          ? "root has all rights and no record"
          : absl::StrCat("there is no ", kind, " ", name, "; see `rasputin ", kind, " ls`"));
}

template <typename Response>
int Report(const Context& context, Confirmation confirmation, const char* kind,
           const std::string& done, const absl::StatusOr<Response>& response) {
  if (!response.ok()) return context.Fail(response.status(), true);
  return ReportChange(context, confirmation, response->change(),
                      absl::StrCat(kind, " ", context.line.Operand(0), " is ", done));
}

template <typename Kind, typename Response>
int ReportEdit(const Context& context, const Edit<Kind>& edit,
               const typename Kind::PutRequest& request, std::string done,
               const absl::StatusOr<Response>& response) {
  if constexpr (std::is_same_v<Kind, Users>) {
    if (response.ok() && !edit.limit().empty()) {
      const type::v1::RateLimit& limit = request.user().limit();
      done += limit.ByteSizeLong() == 0 ? ", and has no limit"
                                        : ", and may use " + LimitText(limit) + " at each store";
      edit.limit().NoteIfLow(context);
    }
  }
  return Report(context, edit.confirmation(), Kind::kKind, done, response);
}

template <typename Kind>
int Create(const Context& context) {
  Edit<Kind> edit;
  if (absl::Status read = edit.Read(context.line); !read.ok()) return context.FailUsage(read);
  typename Kind::PutRequest request;
  Kind::RecordOf(&request)->set_name(context.line.Operand(0));
  edit.ApplyTo(Kind::RecordOf(&request));
  request.set_expected_revision(0);
  request.set_wait(context.line.Has("wait"));
  Auth auth(OptionsOfChange(context, edit.confirmation()));
  return ReportEdit(context, edit, request, "created", (auth.*Kind::kPut)(request));
}

// If somebody else changes the record meanwhile, the edit is applied to his result.
template <typename Kind>
int Update(const Context& context, const char* flags) {
  Edit<Kind> edit;
  if (absl::Status read = edit.Read(context.line); !read.ok()) return context.FailUsage(read);
  if (edit.empty()) {
    return context.FailUsage(
        absl::InvalidArgumentError(absl::StrCat("say what to change, with ", flags)));
  }
  const std::string name = context.line.Operand(0);
  ClientOptions options = OptionsOfChange(context, edit.confirmation());
  options.ends_at = std::chrono::steady_clock::now() + options.deadline;
  Auth auth(options);
  typename Kind::PutRequest request;
  request.set_wait(WaitsLong(context, edit.confirmation()));
  absl::Status refusal;
  while (true) {
    const auto found = (auth.*Kind::kList)(name);
    if (!found.ok()) return context.Fail(found.status(), false);
    if (found->empty()) {
      NoteMissing(context, Kind::kKind);
      return kRefused;
    }
    const uint64_t revision = found->front().revision();
    if (!refusal.ok() && revision == request.expected_revision())
      return context.Fail(refusal, true);
    request.set_expected_revision(revision);
    *Kind::RecordOf(&request) = found->front();
    if (!edit.ApplyTo(Kind::RecordOf(&request))) {
      context.Note(absl::StrCat("nothing was changed: --remove takes only what `rasputin ",
                                Kind::kKind, " ls ", name, "` shows"));
      return kRefused;
    }
    const auto response = (auth.*Kind::kPut)(request);
    refusal = response.status();
    if (!absl::IsFailedPrecondition(refusal))
      return ReportEdit(context, edit, request, "updated", response);
  }
}

template <typename Kind>
int Delete(const Context& context) {
  typename Kind::DeleteRequest request;
  request.set_name(context.line.Operand(0));
  request.set_wait(WaitsLong(context, Confirmation::kRequired));
  const absl::Status named = api::CheckName(Kind::kKind, request.name());
  if (!named.ok()) return context.FailUsage(named);
  Auth auth(OptionsOfChange(context, Confirmation::kRequired));
  return Report(context, Confirmation::kRequired, Kind::kKind, "deleted",
                (auth.*Kind::kDelete)(request));
}

// Reads all records, or the one that the operand names. Returns an exit code.
template <typename Kind, typename Record>
int List(const Context& context, Auth* auth, std::vector<Record>* records) {
  const bool all = context.line.operands().empty();
  const absl::Status named = api::CheckName(Kind::kKind, context.line.Operand(0));
  if (!all && !named.ok()) return context.FailUsage(named);
  auto found = (auth->*Kind::kList)(context.line.Operand(0));
  if (!found.ok()) return context.Fail(found.status(), false);
  *records = *std::move(found);
  if (all || !records->empty()) return kDone;
  NoteMissing(context, Kind::kKind);
  return kNo;
}

std::string GrantTable(const std::vector<Role>& roles) {
  std::vector<std::vector<std::string>> rows = {{"ROLE", "GRANT"}};
  for (const Role& role : roles) {
    if (role.grants().empty()) rows.push_back({role.name(), "-"});
    for (const Grant& grant : role.grants()) rows.push_back({role.name(), GrantText(grant)});
  }
  return AlignedTable(rows);
}

}  // namespace

int RoleCreate(const Context& context) { return Create<Roles>(context); }
int RoleUpdate(const Context& context) { return Update<Roles>(context, "--allow or --remove"); }
int RoleDelete(const Context& context) { return Delete<Roles>(context); }
int UserCreate(const Context& context) { return Create<Users>(context); }
int UserUpdate(const Context& context) { return Update<Users>(context, "--role or --remove"); }
int UserLimit(const Context& context) { return Update<Users>(context, "--operations or --bytes"); }
int UserDelete(const Context& context) { return Delete<Users>(context); }

int RoleLs(const Context& context) {
  Auth auth(context.options);
  std::vector<Role> roles;
  if (const int code = List<Roles>(context, &auth, &roles); code != kDone) return code;
  Json json = Json::array();
  for (const Role& role : roles) {
    json.push_back({{"name", role.name()},
                    {"grants", GrantTexts(role.grants())},
                    {"revision", role.revision()}});
  }
  context.Write(json, GrantTable(roles));
  return kDone;
}

int UserLs(const Context& context) {
  Auth auth(context.options);
  std::vector<User> users;
  if (const int code = List<Users>(context, &auth, &users); code != kDone) return code;
  Printout list = ListOf(users, [](const User& user) {
    return Columns()
        .Add("USER", "name", user.name())
        .Add("ROLES", "roles", user.roles())
        .Add("LIMIT", "limit", LimitJson(user.limit()), LimitText(user.limit()))
        .Field("revision", user.revision());
  });
  if (!context.line.operands().empty()) {
    std::vector<Role> roles;
    Json& grants = list.json[0]["grants"] = Json::array();
    for (const std::string& name : users.front().roles()) {
      const auto found = auth.ListRoles(name);
      if (!found.ok()) return context.Fail(found.status(), false);
      if (found->empty()) continue;
      roles.push_back(found->front());
      for (const Grant& grant : roles.back().grants()) grants.push_back(GrantText(grant));
    }
    absl::StrAppend(&list.text, "\n", GrantTable(roles));
  }
  return context.Print(list);
}

}  // namespace rasputin::client
