// The loads of JetStream, Redis, SeaweedFS and VictoriaMetrics, and remote write; see load.h.

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/cli/bench/tcp_socket.h"
#include "client/cli/bench/wire.h"
#include "tests/bench/generator/load.h"

namespace rasputin::bench {
namespace {

using absl::string_view;

uint64_t NumberAt(string_view text) {
  uint64_t number = 0;
  Expect(std::from_chars(text.begin(), text.end(), number).ec == std::errc(),
         "an answer lacks a number:", text);
  return number;
}

string_view After(string_view text, string_view mark) {
  const size_t at = text.find(mark);
  Expect(at != string_view::npos, "an answer is not as expected:", text);
  return text.substr(at + mark.size());
}

// Moves the text before `end` to `part`. Returns false if `end` has not arrived.
bool Take(string_view* input, string_view* part, string_view end = "\r\n") {
  const size_t at = input->find(end);
  if (at == string_view::npos) return false;
  *part = input->substr(0, at);
  input->remove_prefix(at + end.size());
  return true;
}

// Carries a protocol of lines and lengths. Requests that are ready together share a system call.
class SocketLoad : public Load {
 public:
  SocketLoad(const Settings& settings, uint32_t connections)
      : Load(settings), peers_(connections), polled_(connections) {
    for (Peer& peer : peers_) {
      const absl::Status status = peer.socket.Connect(settings.address);
      Expect(status.ok(), status.message());
    }
  }

  void Poll() override {
    for (uint32_t i = 0; i < peers_.size(); ++i) {
      Peer& peer = peers_[i];
      if (!peer.output.empty()) {
        const ssize_t sent =
            send(peer.socket.descriptor(), peer.output.data(), peer.output.size(), MSG_NOSIGNAL);
        if (sent > 0) peer.output.erase(0, sent);
      }
      polled_[i] = {peer.socket.descriptor(), POLLIN, 0};
      if (!peer.output.empty()) polled_[i].events |= POLLOUT;
    }
    poll(polled_.data(), polled_.size(), 1000);
    for (uint32_t i = 0; i < peers_.size(); ++i) {
      if ((polled_[i].revents & ~POLLOUT) != 0) Receive(i);
    }
  }

 protected:
  std::string* output(uint32_t connection) { return &peers_[connection].output; }
  // Removes one message from `input`, or returns false if it is not whole.
  virtual bool Consume(uint32_t connection, string_view* input) = 0;

 private:
  struct Peer {
    client::TcpSocket socket;
    std::string output;
    std::string input = std::string(512 << 10, '\0');
    size_t filled = 0;
  };

  void Receive(uint32_t connection) {
    Peer& peer = peers_[connection];
    if (peer.filled == peer.input.size()) peer.input.resize(2 * peer.filled);
    const ssize_t got = recv(peer.socket.descriptor(), &peer.input[peer.filled],
                             peer.input.size() - peer.filled, 0);
    if (got < 0 && errno == EAGAIN) return;
    Expect(got > 0, "the server has closed the connection");
    string_view rest(peer.input.data(), peer.filled + got);
    for (string_view tried = rest; Consume(connection, &tried);) rest = tried;
    std::memmove(peer.input.data(), rest.data(), rest.size());
    peer.filled = rest.size();
  }

  std::vector<Peer> peers_;
  std::vector<pollfd> polled_;
};

// All callers share one connection. Answers come to the subject `r.CALLER`.
struct NatsLoad : SocketLoad {
  explicit NatsLoad(const Settings& settings) : SocketLoad(settings, 1) {
    *output(0) = "CONNECT {\"verbose\":false}\r\nSUB r.* 1\r\n";
  }

  void Request(string_view subject, uint32_t caller, string_view body) {
    absl::StrAppend(output(0), "PUB ", subject, " r.", caller, " ", body.size(), "\r\n", body,
                    "\r\n");
  }
  bool Consume(uint32_t, string_view* input) override {
    string_view line;
    if (!Take(input, &line)) return false;
    if (line == "PING") output(0)->append("PONG\r\n");
    Expect(!absl::StartsWith(line, "-ERR"), "the server complains:", line);
    if (!absl::StartsWith(line, "MSG ")) return true;
    const size_t size = NumberAt(line.substr(line.rfind(' ') + 1));
    if (input->size() < size + 2) return false;
    OnMessage(line, input->substr(0, size));
    input->remove_prefix(size + 2);
    return true;
  }
  virtual void OnMessage(string_view line, string_view body) = 0;
};

struct JetStreamAppend final : NatsLoad {
  using NatsLoad::NatsLoad;

  void Start(uint32_t caller, uint64_t number) override {
    Request("bench", caller, Payload(number));
  }
  void OnMessage(string_view line, string_view body) override {
    Expect(!absl::StrContains(body, "error"), "an append has failed:", body);
    OnOffset(NumberAt(After(body, "\"seq\":")) - 1);
    done(NumberAt(After(line, "MSG r.")));
  }
};

// One operation pulls the whole stream from a new consumer, with two pulls under way.
struct JetStreamRead final : NatsLoad {
  using NatsLoad::NatsLoad;
  static constexpr uint64_t kPulled = 64;

  void Pull() {
    Request("$JS.API.CONSUMER.MSG.NEXT.bench." + settings_.name, 0, absl::StrCat(kPulled));
  }
  void Start(uint32_t, uint64_t) override {
    Pull();
    Pull();
  }
  void OnMessage(string_view line, string_view body) override {
    Expect(body.size() == settings_.bytes, "a record has another size:", line);
    OnStored(body);
    Expect(NumberAt(After(line, settings_.name + ".1.")) == read_, "the records are out of order");
    if (read_ % kPulled == 0) Pull();
    if (read_ < settings_.stored) return;
    EndRead();
    done(0);
  }
};

// WAIT blocks its connection, so each caller has its own.
struct RedisAppend final : SocketLoad {
  explicit RedisAppend(const Settings& settings) : SocketLoad(settings, settings.callers) {}

  void Start(uint32_t caller, uint64_t number) override {
    absl::StrAppend(output(caller), "*5\r\n$4\r\nXADD\r\n$5\r\nbench\r\n$3\r\n1-*\r\n$1\r\nv\r\n$",
                    settings_.bytes, "\r\n", Payload(number), "\r\nWAIT 1 0\r\n");
  }
  bool Consume(uint32_t caller, string_view* input) override {
    string_view id;
    string_view replicas;
    if (!Take(input, &id, "\r\n:") || !Take(input, &replicas)) return false;
    OnOffset(NumberAt(After(id, "\r\n1-")));
    Expect(NumberAt(replicas) >= 1, "no replica has the append");
    done(caller);
    return true;
  }
};

// This is HTTP/1.1, so each caller has its own connection.
struct HttpLoad : SocketLoad {
  explicit HttpLoad(const Settings& settings)
      : SocketLoad(settings, settings.callers), numbers(settings.callers) {}

  // The body must follow.
  std::string* Request(uint32_t caller, string_view verb_and_path, size_t body_bytes = 0) {
    absl::StrAppend(output(caller), verb_and_path, " HTTP/1.1\r\nHost: ", settings_.address, "\r\n",
                    fields, "\r\nContent-Length: ", body_bytes, "\r\n\r\n");
    return output(caller);
  }
  bool Consume(uint32_t caller, string_view* input) override {
    const string_view whole = *input;
    string_view head;
    if (!Take(input, &head, "\r\n\r\n")) return false;
    const uint64_t status = NumberAt(After(head, " "));
    Expect(status / 100 == 2, "a request has failed:", whole);
    const size_t size = status == 204 ? 0 : NumberAt(After(head, "Content-Length: "));
    if (input->size() < size) return false;
    Check(numbers[caller], input->substr(0, size));
    input->remove_prefix(size);
    done(caller);
    return true;
  }
  virtual void Check(uint64_t /*number*/, string_view /*body*/) {}

  std::vector<uint64_t> numbers;
  std::string fields = "Content-Type: application/octet-stream";
};

struct SeaweedPut final : HttpLoad {
  using HttpLoad::HttpLoad;

  void Start(uint32_t caller, uint64_t number) override {
    absl::StrAppend(
        Request(caller, absl::StrCat("PUT /", settings_.name, "_", number, "?fsync=true"),
                settings_.bytes),
        Payload(number));
  }
  void Check(uint64_t, string_view body) override {
    Expect(NumberAt(After(body, "\"size\":")) == settings_.bytes, "an object has another size");
  }
};

struct SeaweedGet final : HttpLoad {
  using HttpLoad::HttpLoad;

  void Start(uint32_t caller, uint64_t number) override {
    numbers[caller] = Chosen(number);
    Request(caller, absl::StrCat("GET /", settings_.name, "_", numbers[caller]));
  }
  void Check(uint64_t number, string_view body) override {
    Expect(body == Payload(number), "an object has other bytes");
  }
};

// Uses Prometheus remote write, with one series for each bucket, as VictoriaMetrics keeps
// histograms. The requests are built once, and only their samples are filled in.
struct VictoriaRecord final : HttpLoad {
  // A sample has a tag, a double, a tag and a varint of six bytes.
  static constexpr size_t kSampleBytes = 16;
  struct Form {
    std::string bytes;
    std::vector<size_t> samples;  // These are distances from the end.
  };

  explicit VictoriaRecord(const Settings& settings) : HttpLoad(settings) {
    for (uint64_t first = 0; first < settings.series; first += kCellsInARequest)
      forms.push_back(FormOf(first));
  }

  static Form FormOf(uint64_t first) {
    Form form;
    client::WireWriter out;
    const auto label = [&out](string_view name, string_view value) {
      const size_t mark = out.size();
      out.Bytes(2, value);
      out.Bytes(1, name);
      out.Wrap(1, mark);
    };
    for (uint64_t i = 0; i < kCellsInARequest * kBuckets; ++i) {
      const size_t mark = out.size();
      const uint64_t bucket = kFirstBucket + i % kBuckets;
      out.Space(2, kSampleBytes);
      form.samples.push_back(mark + kSampleBytes);
      label("vmrange",
            absl::StrFormat("%.1f...%.1f", ValueOf(bucket - 0.5), ValueOf(bucket + 0.5)));
      label("host", absl::StrCat(first + i / kBuckets));
      label("__name__", "rtt");
      out.Wrap(1, mark);
    }
    // Snappy allows a single literal, which saves both sides the work of compression.
    size_t size = out.size();
    for (; size >= 0x80; size >>= 7) form.bytes += static_cast<char>(size | 0x80);
    form.bytes += {static_cast<char>(size), static_cast<char>(63 << 2)};
    for (int shift = 0; shift < 32; shift += 8)
      form.bytes += static_cast<char>((out.size() - 1) >> shift);
    absl::StrAppend(&form.bytes, out.bytes());
    return form;
  }

  void Start(uint32_t caller, uint64_t number) override {
    Form& form = forms[number % forms.size()];
    const uint64_t time_ms = TimeOf(number);
    client::WireWriter time;
    time.Number(2, time_ms);
    Expect(time.size() == 7, "--from_ms must be a time of this century");
    for (size_t i = 0; i < form.samples.size(); ++i) {
      char* sample = &form.bytes[form.bytes.size() - form.samples[i]];
      const double count = CountOf(i / kBuckets, time_ms, kFirstBucket + i % kBuckets);
      sample[0] = 1 << 3 | 1;
      std::memcpy(sample + 1, &count, sizeof(count));
      std::memcpy(sample + 9, time.bytes().data(), 7);
    }
    Request(caller, "POST /api/v1/write", form.bytes.size())->append(form.bytes);
  }

  std::vector<Form> forms;
};

struct VictoriaQuery final : HttpLoad {
  using HttpLoad::HttpLoad;

  void Start(uint32_t caller, uint64_t) override {
    const uint64_t seconds = settings_.stored * kIntervalMs / 1000;
    Request(caller, absl::StrCat(
                        "GET /api/v1/query?nocache=1&time=", settings_.from_ms / 1000 + seconds - 1,
                        "&query=histogram_quantile(0.99,sum(sum_over_time(rtt%5B", seconds,
                        "s%5D))by(vmrange))"));
  }
  void Check(uint64_t, string_view body) override {
    CheckQuantile(std::atof(std::string(After(After(body, "\"value\":["), "\"")).c_str()));
  }
};

// Sends one sample for each series of a host, with the same bytes to all systems.
//
// The series of a request have the same size. Each is packed with snappy as literals, and as copies
// of what it shares with the one before. So the request is packed once, and is then only filled in.
struct RemoteWrite final : HttpLoad {
  explicit RemoteWrite(const Settings& settings) : HttpLoad(settings) {
    fields = absl::StrCat("Content-Type: application/x-protobuf\r\nContent-Encoding: snappy\r\n",
                          "Rasputin-Collection: ", settings.name);
    std::string before = SeriesOf(0);
    size_t size = before.size() * kCellsInARequest;
    for (; size >= 0x80; size >>= 7) form += static_cast<char>(size | 0x80);
    form +=
        {static_cast<char>(size), static_cast<char>(60 << 2), static_cast<char>(before.size() - 1)};
    form += before;
    host_at = form.find("HOST");
    time_at = form.size() - kTimeBytes;
    values_at.push_back(time_at - sizeof(double));
    for (uint64_t path = 1; path < kCellsInARequest; ++path) {
      const std::string series = SeriesOf(path);
      size_t shared = 0;
      while (series[shared] == before[shared]) ++shared;
      const size_t own = series.size() - kTimeBytes - shared;
      AddCopy(shared, series.size());
      form += static_cast<char>((own - 1) << 2);
      form.append(series, shared, own);
      values_at.push_back(form.size() - sizeof(double));
      AddCopy(kTimeBytes, series.size());
      before = series;
    }
  }

  // It ends with a sample, which is a tag, the value and the time.
  std::string SeriesOf(uint64_t path) const {
    client::WireWriter out;
    char* const sample = out.Space(2, 1 + sizeof(double) + kTimeBytes);
    sample[0] = 1 << 3 | 1;
    const std::pair<string_view, std::string> labels[] = {
        {"zone", LabelOf(path % (settings_.series / kCellsInARequest))},
        {"path", LabelOf(path)},
        {"host", "HOST"},
        {"__name__", "load"}};
    for (const auto& [name, value] : labels) {
      const size_t mark = out.size();
      out.Bytes(2, value);
      out.Bytes(1, name);
      out.Wrap(1, mark);
    }
    out.Wrap(1, 0);
    return std::string(out.bytes());
  }
  // `size` is at most 64.
  void AddCopy(size_t size, size_t distance) {
    form += {static_cast<char>((size - 1) << 2 | 2), static_cast<char>(distance), 0};
  }

  void Start(uint32_t caller, uint64_t number) override {
    const uint64_t first = FirstSeries(number);
    const uint64_t time_ms = TimeOf(number);
    client::WireWriter time;
    time.Number(2, time_ms);
    Expect(time.size() == kTimeBytes, "--from_ms must be a time of this century");
    std::memcpy(&form[time_at], time.bytes().data(), kTimeBytes);
    LabelOf(first / kCellsInARequest).copy(&form[host_at], 4);
    for (uint64_t path = 0; path < kCellsInARequest; ++path) {
      const double value = SampleOf(first + path, time_ms);
      std::memcpy(&form[values_at[path]], &value, sizeof(value));
    }
    Request(caller, "POST /api/v1/write", form.size())->append(form);
  }

  static constexpr size_t kTimeBytes = 7;
  std::string form;
  size_t host_at = 0;
  size_t time_at = 0;
  std::vector<size_t> values_at;
};

struct VictoriaSum final : HttpLoad {
  explicit VictoriaSum(const Settings& settings)
      : HttpLoad(settings), selections(SelectionsOf(settings)) {}

  void Start(uint32_t caller, uint64_t number) override {
    numbers[caller] = number % selections.size();
    std::string matchers;
    for (const auto& [name, value] : selections[numbers[caller]].labels) {
      absl::StrAppend(&matchers, matchers.empty() ? "" : ",", name, "=%22", value, "%22");
    }
    const uint64_t seconds = settings_.stored * kIntervalMs / 1000;
    Request(caller, absl::StrCat(
                        "GET /api/v1/query?nocache=1&time=", settings_.from_ms / 1000 + seconds - 1,
                        "&query=sum(sum_over_time(load%7B", matchers, "%7D%5B", seconds, "s%5D))"));
  }
  void Check(uint64_t number, string_view body) override {
    const std::string sum(After(After(body, "\"value\":["), "\""));
    Expect(std::atof(sum.c_str()) == selections[number].sum,
           "the sum is not that of the samples:", body);
  }

  const std::vector<Selection> selections;
};

}  // namespace

std::unique_ptr<Load> NewRivalLoad(const std::string& name, const Settings& settings) {
  if (name == "jetstream-append") return std::make_unique<JetStreamAppend>(settings);
  if (name == "jetstream-read") return std::make_unique<JetStreamRead>(settings);
  if (name == "redis-append") return std::make_unique<RedisAppend>(settings);
  if (name == "seaweedfs-put") return std::make_unique<SeaweedPut>(settings);
  if (name == "seaweedfs-get") return std::make_unique<SeaweedGet>(settings);
  if (name == "victoriametrics-record") return std::make_unique<VictoriaRecord>(settings);
  if (name == "victoriametrics-query") return std::make_unique<VictoriaQuery>(settings);
  if (name == "victoriametrics-sum") return std::make_unique<VictoriaSum>(settings);
  if (name == "victoriametrics-write" || name == "rasputin-write") {
    return std::make_unique<RemoteWrite>(settings);
  }
  return nullptr;
}

}  // namespace rasputin::bench
