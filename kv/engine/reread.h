// Reads bytes again from the disk itself, to tell a wrong read from damage [C-31].
//
// A *glitch* is a transfer from or to the disk that went wrong and has harmed nothing durable.
// Linux keeps the result of a wrong read in its page cache, so merely reading again would prove
// nothing. The functions block, and are thread-safe.

#ifndef RASPUTIN_KV_ENGINE_REREAD_H_
#define RASPUTIN_KV_ENGINE_REREAD_H_

#include <cstdint>
#include <string>

namespace rasputin::kv {

// Reads up to `size` bytes past the page cache, until two reads in a row agree. `out` is shorter if
// the file ends early. Returns 0 or an errno, which is EIO if the reads keep differing.
int Reread(int descriptor, uint64_t offset, uint64_t size, std::string* out);

// Drops a file, or all files below a folder, from the page cache as far as that is possible.
void Uncache(const std::string& path);

// The process has one listener, or none. It runs in the thread that reports a glitch in a file.
void ListenToGlitches(void (*listener)(const std::string& path));
void ReportGlitch(const std::string& path);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_REREAD_H_
