// Lets a test in Python call the Storage whose location is the argument.
//
// Each line of input is a method with its arguments, and each line of output a status code with the
// results or the message. Arguments, results and messages are in Base64.

#include <csignal>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "client/cli/storage/storage.h"

namespace rasputin::tests {
namespace {

using Words = std::vector<std::string>;

absl::StatusOr<Words> Call(client::storage::Storage* storage, const std::string& method,
                           const Words& words) {
  if (method == "location") return Words{storage->location()};
  if (method == "list") return storage->List(words[0]);
  if (method == "list_child") return storage->Child(words[0])->List("");
  absl::Status status = absl::UnimplementedError(method);
  if (method == "read") {
    const auto bytes = storage->Read(words[0], std::stoull(words[1]), std::stoull(words[2]));
    if (bytes.ok()) return Words{*bytes};
    status = bytes.status();
  }
  if (method == "lock") status = storage->Lock();
  if (method == "write") status = storage->Write(words[0], words[1]);
  if (method == "swap")
    status = storage->Swap(words[0], words.size() > 2 ? std::optional(words[2]) : std::nullopt,
                           words[1]);
  if (method == "remove") status = storage->Remove(words);
  if (status.ok()) return Words();
  return status;
}

void Serve(const std::string& location) {
  const auto storage = client::storage::Open(location);
  for (std::string line; std::getline(std::cin, line);) {
    const Words encoded = absl::StrSplit(line, ' ');
    Words words(encoded.size() - 1);
    for (size_t i = 0; i < words.size(); ++i) absl::Base64Unescape(encoded[i + 1], &words[i]);
    const auto result = storage.ok() ? Call(storage->get(), encoded[0], words) : storage.status();
    std::cout << absl::StatusCodeToString(result.status().code());
    for (const std::string& word : result.value_or(Words{std::string(result.status().message())})) {
      std::cout << ' ' << absl::Base64Escape(word);
    }
    std::cout << '\n' << std::flush;
  }
}

}  // namespace
}  // namespace rasputin::tests

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  std::ios::sync_with_stdio(false);
  signal(SIGPIPE, SIG_IGN);
  signal(SIGXFSZ, SIG_IGN);
  rasputin::tests::Serve(argv[1]);
}
