// Carries the calls of one worker to the servers. It sees only methods and bytes.
//
// Calls have no deadlines, because a timer for each is expensive; the worker cancels old calls.
// The listener is called from Poll only. A link is not thread-safe, except as Poll describes.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_LINK_H_
#define RASPUTIN_CLIENT_CLI_BENCH_LINK_H_

#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::client {

class Link {
 public:
  enum class Shape : uint8_t {
    kUnary,
    kPages,   // One request has many responses.
    kStream,  // More requests follow with Write, until the call is cancelled.
  };

  class Listener {
   public:
    virtual void OnResponse(uint32_t call, absl::string_view response) = 0;
    // Reports that a kStream can take its next request.
    virtual void OnWritten(uint32_t call) = 0;
    // Is the last event of a call, whose number is free afterwards. After a success the error is
    // empty.
    virtual void OnEnd(uint32_t call, absl::string_view error) = 0;

   protected:
    ~Listener() = default;
  };

  virtual ~Link() = default;

  // Has nodes of any other cluster refuse the calls. Only the first id that is not 0 counts.
  void Bind(uint64_t cluster_id) {
    if (cluster_.empty() && cluster_id != 0) cluster_ = std::to_string(cluster_id);
  }
  // Has all calls carry the tag, unless that is empty [L-47]. It must precede them.
  void SetTag(const std::string& tag) { tag_ = tag; }
  // Opens a connection unless it is open. The caller numbers connections and calls, from 0 on. A
  // connection that failed or broke is tried again by later calls.
  virtual absl::Status Connect(uint32_t connection, const std::string& address) = 0;
  // Connect must have been called for the connection. `method` must be a string literal.
  virtual void Start(uint32_t call, uint32_t connection, const char* method, Shape shape,
                     absl::string_view request) = 0;
  virtual void Write(uint32_t call, absl::string_view request) = 0;
  virtual void Cancel(uint32_t call) = 0;
  // While this is on, the requests of a connection are held back so that they share packets.
  virtual void Gather(uint32_t connection, bool on) = 0;
  // Waits for events and reports some. It releases `lock` while it waits, and another thread that
  // holds the lock may then call the other functions.
  virtual void Poll(std::chrono::milliseconds wait_max, std::unique_lock<std::mutex>* lock,
                    Listener* listener) = 0;

 protected:
  static constexpr char kClusterHeaderName[] = "rasputin-cluster";
  static constexpr char kTagHeaderName[] = "rasputin-tag";
  const std::string& cluster() const { return cluster_; }
  const std::string& tag() const { return tag_; }

 private:
  std::string cluster_;
  std::string tag_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_LINK_H_
