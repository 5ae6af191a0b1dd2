// Measures with a TimeseriesRecorder: record_values HOST:PORT COLLECTION.
//
// For each number N on standard input, four threads record the values 1 to N in the metric `rtt`.
// The program then flushes, and prints the result and the number of lost values.

#include <chrono>
#include <iostream>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "client/timeseries.h"
#include "client/timeseries_recorder.h"

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: record_values HOST:PORT COLLECTION\n";
    return 2;
  }
  rasputin::client::ClientOptions options;
  options.endpoints = {argv[1]};
  options.deadline = std::chrono::seconds(1);

  rasputin::client::Timeseries client(options);
  rasputin::client::TimeseriesRecorder recorder(&client, {/*collection=*/argv[2]});
  const auto rtt = recorder.GetSeries("rtt", {{"zone", "a"}});
  if (!rtt.ok()) return 1;
  const auto measure = [&rtt](int count) {
    for (int value = 1; value <= count; ++value) (*rtt)->Add(value);
  };

  for (int count = 0; std::cin >> count;) {
    std::vector<std::thread> threads;
    for (int i = 0; i < 4; ++i) threads.emplace_back(measure, count);
    for (std::thread& thread : threads) thread.join();
    const absl::Status flushed = recorder.Flush();
    std::cout << flushed.code() << " " << recorder.lost() << std::endl;
  }
  return 0;
}
