// Channels to nodes by address, and which of them is connected first.
//
// gRPC moves a connection on only while some thread waits for it (otherwise every 5 s: its issue
// 28866), so whoever has nothing better to do waits in Connect. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ENDPOINTS_H_
#define RASPUTIN_CLIENT_INTERNAL_ENDPOINTS_H_

#include <grpcpp/channel.h>

#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace rasputin::client {

class Endpoints {
 public:
  // At least one address (CHECK).
  explicit Endpoints(std::vector<std::string> addresses);

  // A connected channel: to `preferred` ("": none) if it is connected soon, else to the first of
  // the given addresses that is. One that comes back while this waits is noticed at once. Null:
  // none until then.
  std::shared_ptr<grpc::Channel> Connect(const std::string& preferred,
                                         std::chrono::steady_clock::time_point until);
  // For those who do not wait: the channel to `preferred` ("": none) unless it is failing, else the
  // next of the given addresses that is not, else simply the next. Connecting begins at once.
  std::shared_ptr<grpc::Channel> Pick(const std::string& preferred);
  // The address of a channel that Connect or Pick gave.
  std::string AddressOf(const grpc::Channel* channel);
  // Passes on to the next address for calls without preference.
  void Advance();
  // The given addresses, separated by commas.
  std::string ToString() const;
  size_t size() const { return addresses_.size(); }
  const std::vector<std::string>& addresses() const { return addresses_; }

 private:
  struct Node {
    std::shared_ptr<grpc::Channel> channel;
    bool late = false;  // Was waited for in vain, and is not connected since.
  };

  Node* NodeAt(const std::string& address);  // Under `mutex_`.
  // In the order in which they are tried. The first one may be waited for unless it is `late`.
  std::vector<std::shared_ptr<grpc::Channel>> Candidates(const std::string& preferred, bool* late);
  void SetLate(const grpc::Channel* channel, bool late);

  const std::vector<std::string> addresses_;
  std::mutex mutex_;
  size_t next_ = 0;
  std::map<std::string, Node> nodes_;
};

// A channel with the settings that every client of ours uses: no size limit below the server's,
// quick reconnection (at most 1 s between attempts), 5 s for a connection to be made.
std::shared_ptr<grpc::Channel> NewChannel(const std::string& address);

// Whether anything at all takes a TCP connection at HOST:PORT. Waits at most `patience`, besides
// the time to look the name up.
bool AcceptsConnections(const std::string& address, std::chrono::milliseconds patience);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ENDPOINTS_H_
