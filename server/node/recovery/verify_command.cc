// See verify_command.h.

#include "server/node/recovery/verify_command.h"

#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "server/node/recovery/audit_file.h"
#include "server/node/recovery/node_directories.h"
#include "server/node/recovery/store_verifier.h"
#include "server/node/storage/quarantine.h"
#include "server/node/storage/storage_dir.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr char kVerifyHelp[] = R"(rasputind verify --storage-dir=DIR [--clear]

Reads the log, the tables, the bulk files and the small files of a store, and checks them. It
changes no data. Stop the store's rasputind first, and run this as the same user. It takes only the
folders that you name, so repeat --storage-dir for each further disk of the node.

  --clear    Removes the file DAMAGED if the checks refute it and the store has not been set aside.

Exit codes: 0 the store is sound and not marked, 1 the work could not be finished, 2 wrong usage,
3 the store is damaged or still marked, 4 refused.
)";

struct Conclusion {
  enum Code { kSound = 0, kUnfinished = 1, kWrongUsage = 2, kNotSound = 3, kNotAllowed = 4 };
  Code code;
  std::string text;
};

absl::Status ClearVerdict(const std::string& path, const std::string& verdict) {
  const absl::Status noted = AuditFile(path).Append(
      ReadClocks().wall_us,
      absl::StrCat("an operator verified the store and clears the verdict: ", verdict));
  return noted.ok() ? Quarantine(path).ClearDamage() : noted;
}

// Raises `listed_stores` to the number of stores that the node should have.
Conclusion VerifyDirectory(const std::string& path, bool clears, std::ostream* out,
                           size_t* listed_stores) {
  // A wrong name must not become a directory.
  if (access((path + "/log/MANIFEST").c_str(), R_OK) != 0) {
    return {Conclusion::kNotAllowed,
            absl::StrCat(
                path, "/log/MANIFEST cannot be read: name the directory of a store, as its user")};
  }
  const absl::StatusOr<std::unique_ptr<StorageDir>> directory = StorageDir::Open(path);
  if (!directory.ok()) return {Conclusion::kNotAllowed, std::string(directory.status().message())};
  *listed_stores = std::max(*listed_stores, CountListedStoresOfNode(**directory));
  const StoreVerifier::Findings found = StoreVerifier(path, directory->get(), out).Run();
  const Quarantine quarantine(path);
  const std::optional<std::string> verdict = quarantine.Damage();
  if (verdict.has_value()) *out << "verdict: " << *verdict << std::endl;
  if (found.grave > 0) {
    return {Conclusion::kNotSound,
            absl::StrCat(
                "the store is damaged: ", verdict.has_value() ? "" : "create the file DAMAGED and ",
                "start the node to have it replaced; without other replicas, restore a backup")};
  }
  if (found.unreadable > 0) {
    return {Conclusion::kUnfinished, "not everything was checked: remove the cause, and repeat"};
  }
  if (verdict.has_value()) {
    if (const absl::Status may = quarantine.CheckMayClear(); !may.ok()) {
      return {clears ? Conclusion::kNotAllowed : Conclusion::kNotSound,
              absl::StrCat("the verdict stays, because ", may.message())};
    }
    if (!clears) return {Conclusion::kNotSound, "the verdict does not hold: repeat with --clear"};
    if (const absl::Status cleared = ClearVerdict(path, *verdict); !cleared.ok()) {
      return {Conclusion::kUnfinished,
              absl::StrCat(cleared.message(), "; remove the cause, and repeat")};
    }
    *out << "The verdict did not hold, and is cleared. Check the disk and the memory." << std::endl;
  }
  if (found.minor > 0) {
    return {Conclusion::kNotSound, "the node can start in spite of this damage: check the disk"};
  }
  return {Conclusion::kSound, ""};
}

// Damage wins over any other reason why the node cannot be called sound.
Conclusion VerifyNode(const std::vector<std::string>& given, bool clears, std::ostream* out) {
  const absl::StatusOr<std::vector<std::string>> chosen = ChooseStoreDirectories(given);
  if (!chosen.ok()) return {Conclusion::kNotAllowed, std::string(chosen.status().message())};
  const std::vector<std::string>& paths = *chosen;
  const bool has_several = paths.size() > 1;
  size_t listed_stores = 1;
  Conclusion all = {Conclusion::kSound, ""};
  const auto add = [&all](Conclusion::Code code, const std::string& text) {
    if (all.code == Conclusion::kSound || code == Conclusion::kNotSound) all.code = code;
    absl::StrAppend(&all.text, all.text.empty() ? "" : "; ", text);
  };
  for (const std::string& path : paths) {
    if (has_several) *out << "store in " << path << ":" << std::endl;
    const Conclusion one = VerifyDirectory(path, clears, out, &listed_stores);
    if (one.code == Conclusion::kSound) continue;
    add(one.code, has_several ? absl::StrCat(path, ": ", one.text) : one.text);
  }
  if (listed_stores > paths.size()) {
    add(Conclusion::kUnfinished,
        absl::StrCat("only ", paths.size(), " of the node's ", listed_stores, " stores ",
                     has_several ? "were" : "was",
                     " found: mount and name the other disks, and repeat"));
  }
  if (all.code != Conclusion::kSound) return all;
  return {Conclusion::kSound, has_several
                                  ? absl::StrCat("All ", paths.size(), " stores are sound.\n")
                                  : "The store is sound.\n"};
}

Conclusion ParseAndVerify(const std::vector<std::string>& arguments, std::ostream* out) {
  std::vector<std::string> paths;
  bool clears = false;
  for (size_t i = 0; i < arguments.size(); ++i) {
    absl::string_view word = arguments[i];
    if (word == "--help" || word == "-h" || word == "help")
      return {Conclusion::kSound, kVerifyHelp};
    if (word == "--clear") {
      clears = true;
    } else if (word == "--storage-dir") {
      paths.push_back(++i < arguments.size() ? arguments[i] : "");
    } else if (absl::ConsumePrefix(&word, "--storage-dir=")) {
      paths.emplace_back(word);
    } else {
      return {Conclusion::kWrongUsage, absl::StrCat("'", word, "' is not understood: see --help")};
    }
  }
  if (paths.empty() || std::ranges::count(paths, "") > 0)
    return {Conclusion::kWrongUsage, "--storage-dir=DIR is missing: see --help"};
  return VerifyNode(paths, clears, out);
}

}  // namespace

int RunVerify(const std::vector<std::string>& arguments, std::ostream* out, std::ostream* err) {
  const Conclusion conclusion = ParseAndVerify(arguments, out);
  if (conclusion.code == Conclusion::kSound) {
    *out << conclusion.text;
  } else {
    *err << "rasputind verify: " << conclusion.text << "\n";
  }
  return conclusion.code;
}

}  // namespace rasputin::server
