// Runs one closed loop against Rasputin or one of its rivals, and prints the result as JSON.
//
// tests/bench/collection_loads.py starts the servers and calls it. The exit code is 1 after a wrong
// answer or an error.

#include <sys/resource.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "client/cli/bench/histogram.h"
#include "tests/bench/generator/load.h"

ABSL_FLAG(std::string, load, "",
          "rasputin-{append,read,put,get,record,query,write,sum}, jetstream-{append,read}, "
          "redis-append, seaweedfs-{put,get} or victoriametrics-{record,query,write,sum}");
ABSL_FLAG(std::string, address, "", "HOST:PORT of the server");
ABSL_FLAG(std::string, name, "bench", "the collection, JetStream's consumer, or the first file id");
ABSL_FLAG(uint32_t, callers, 1, "so many operations are under way");
ABSL_FLAG(uint64_t, bytes, 256, "the size of an append or an object");
ABSL_FLAG(uint64_t, records, 1, "Rasputin gets the bytes of an append as so many records");
ABSL_FLAG(uint64_t, stored, 1, "so many appends, objects or intervals are there to be read");
ABSL_FLAG(uint64_t, series, 1000, "the number of series");
ABSL_FLAG(uint64_t, from_ms, 0, "the time of the first interval");
ABSL_FLAG(std::string, select, "all", "what a sum covers: one series, a host, a zone, or all");
ABSL_FLAG(uint64_t, first, 0, "the number of the first operation");
ABSL_FLAG(uint64_t, end, UINT64_MAX, "no operation has this number or a higher one");
ABSL_FLAG(double, warmup, 0, "the uncounted seconds");
ABSL_FLAG(double, seconds, 3600, "the counted seconds");

namespace rasputin::bench {

void Expect(bool holds, absl::string_view what, absl::string_view answer) {
  if (holds) return;
  absl::FPrintF(stderr, "%s %s\n", what, absl::CHexEscape(answer.substr(0, 400)));
  std::exit(1);
}

std::vector<Selection> SelectionsOf(const Settings& settings) {
  const uint64_t hosts = settings.series / kCellsInARequest;
  const bool is_one = settings.select == "one";
  const bool by_host = is_one || settings.select == "host";
  const bool by_zone = settings.select == "zone";
  Expect(by_host || by_zone || settings.select == "all", "--select is one, host, zone or all");
  Expect(kCellsInARequest % hosts == 0, "--series must divide a million");
  std::vector<Selection> selections(by_host || by_zone ? hosts : 1);
  for (uint64_t i = 0; i < selections.size(); ++i) {
    if (by_host || by_zone) selections[i].labels = {{by_host ? "host" : "zone", LabelOf(i)}};
    if (is_one) selections[i].labels.emplace_back("path", LabelOf(i * 7 % kCellsInARequest));
  }
  for (uint64_t series = 0; series < settings.series; ++series) {
    const uint64_t host = series / kCellsInARequest;
    const uint64_t path = series % kCellsInARequest;
    if (is_one && path != host * 7 % kCellsInARequest) continue;
    Selection& selection = selections[by_host ? host : by_zone ? path % hosts : 0];
    for (uint64_t interval = 0; interval < settings.stored; ++interval) {
      selection.sum += SampleOf(series, settings.from_ms + interval * kIntervalMs);
    }
  }
  return selections;
}

namespace {

constexpr double kSilenceSecondsMax = 120;

double Now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

double ProcessorSeconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_utime.tv_sec + usage.ru_stime.tv_sec +
         (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

// Starts operations until the time or the numbers end, and waits for all of them. So a system that
// answers in large groups neither gains nor loses at the edges of the time.
client::Histogram Loop(Load* load, uint32_t callers, double seconds, uint64_t* next) {
  const uint64_t end = absl::GetFlag(FLAGS_end);
  client::Histogram latency;
  std::vector<double> started(callers);
  std::vector<uint32_t> idle;
  for (uint32_t caller = 0; caller < callers; ++caller) idle.push_back(caller);
  double heard = Now();
  const double until = heard + seconds;
  load->done = [&](uint32_t caller) {
    heard = Now();
    latency.Record(static_cast<uint64_t>((heard - started[caller]) * 1e9));
    idle.push_back(caller);
  };
  while (true) {
    for (; !idle.empty() && *next < end && heard < until; idle.pop_back()) {
      started[idle.back()] = Now();
      load->Start(idle.back(), (*next)++);
    }
    if (idle.size() == callers) return latency;
    load->Poll();
    Expect(Now() - heard < kSilenceSecondsMax, "the server has stopped answering");
  }
}

void Main() {
  const Settings settings{
      absl::GetFlag(FLAGS_address), absl::GetFlag(FLAGS_name),    absl::GetFlag(FLAGS_callers),
      absl::GetFlag(FLAGS_bytes),   absl::GetFlag(FLAGS_records), absl::GetFlag(FLAGS_stored),
      absl::GetFlag(FLAGS_series),  absl::GetFlag(FLAGS_from_ms), absl::GetFlag(FLAGS_select)};
  Expect(!settings.address.empty(), "name the server with --address");
  Expect(settings.callers > 0 && settings.stored > 0 && settings.records > 0 && settings.series > 0,
         "--callers, --stored, --records and --series must be above 0");
  Expect(settings.bytes % settings.records == 0 && settings.series % kCellsInARequest == 0,
         "--bytes must be a multiple of --records, and --series of 1,000");
  std::unique_ptr<Load> load = NewRasputinLoad(absl::GetFlag(FLAGS_load), settings);
  if (load == nullptr) load = NewRivalLoad(absl::GetFlag(FLAGS_load), settings);
  Expect(load != nullptr, "--load is unknown; see --helpfull");
  uint64_t next = absl::GetFlag(FLAGS_first);
  Loop(load.get(), settings.callers, absl::GetFlag(FLAGS_warmup), &next);
  const double began = Now();
  const double used = ProcessorSeconds();
  const client::Histogram latency =
      Loop(load.get(), settings.callers, absl::GetFlag(FLAGS_seconds), &next);
  const double seconds = Now() - began;
  load->CheckOffsets();
  Expect(latency.count() > 0, "no operation was counted; lower --warmup");
  absl::PrintF(R"({"operations": %d, "end": %d, "operations_per_second": %g, "p50_ms": %g, )"
               R"("p99_ms": %g, "generator_cores": %g})",
               latency.count(), next, latency.count() / seconds, latency.Percentile(0.5) / 1e6,
               latency.Percentile(0.99) / 1e6, (ProcessorSeconds() - used) / seconds);
}

}  // namespace
}  // namespace rasputin::bench

int main(int argc, char** argv) {
  absl::ParseCommandLine(argc, argv);
  rasputin::bench::Main();
  return 0;
}
