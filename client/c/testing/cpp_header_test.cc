// Tests what the C++ header adds to the C interface.

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <fstream>
#include <future>
#include <optional>
#include <rasputin.hpp>
#include <sstream>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "checks.h"

namespace rasputin {
namespace {

using std::chrono::milliseconds;

static_assert(static_cast<int>(Code::kUnauthenticated) == RASPUTIN_CODE_UNAUTHENTICATED);
static_assert(static_cast<int>(Reason::kQuotaExceeded) == RASPUTIN_REASON_QUOTA_EXCEEDED);
static_assert(static_cast<int>(RefusalReason::kTooManySeries) == RASPUTIN_REFUSED_TOO_MANY_SERIES);
static_assert(!std::is_reference_v<decltype(std::declval<Status>().error())>);
static_assert(!std::is_reference_v<decltype(std::declval<Result<int>>().error())>);

Client NewClient(std::string* lines = nullptr) {
  ClientOptions options{milliseconds(50)};
  options.logger = [lines](LineSeverity, std::string_view line) {
    if (lines != nullptr) lines->append(line);
  };
  return Client::Connect(dead_endpoint(), options).value();
}

void TheLoggerOutlivesItsClientAndHearsOfLostRecords() {
  std::string lines;
  {
    Producer producer = NewClient(&lines).OpenProducer("jobs", "work").value();
    producer.Send({}).value();
  }
  CHECK(lines.find("given up 1 records") != std::string::npos);
}

void DurationsAreRoundedUpAndDoNotOverflow() {
  CHECK(Duration(std::chrono::nanoseconds(1)).ms() == 1);
  CHECK(Duration(std::chrono::duration<double>(0.1)).ms() == 100);
  CHECK(Duration(std::chrono::nanoseconds(-1)).ms() < 0);
  CHECK(Duration(std::chrono::hours::max()).ms() == RASPUTIN_FOREVER);
}

void ARangeOutlivesItsClientAndEndsWithItsError() {
  std::vector<Reason> reasons;
  for (const Result<Entry>& entry : NewClient().Scan()) reasons.push_back(entry.error().reason);
  CHECK(reasons == std::vector{Reason::kStoreUnreachable});
  Range<std::optional<Entry>> states = NewClient().Watch("");
  CHECK(states.Next()->error().code == Code::kInvalidArgument && !states.Next());
}

void EachOperationOfAPipelineGetsItsResult() {
  int results = 0;
  {
    Pipeline pipeline = NewClient().OpenPipeline().value();
    CHECK(pipeline.Set("", "v").get().error().code == Code::kInvalidArgument);
    pipeline.Get("k", {}, [&](const Result<std::optional<Entry>>&) {
      pipeline.Delete("k", {}, [&](const Result<Outcome>&) { ++results; });
    });
  }
  CHECK(results == 1);
}

void APipelineReportsEachErrorThatNobodyHasReadOnce() {
  std::string lines;
  {
    Pipeline pipeline = NewClient(&lines).OpenPipeline().value();
    std::vector<Future<Outcome>> futures;
    futures.reserve(2000);
    for (int i = 0; i < 2000; ++i) futures.push_back(pipeline.Set("", "v"));
    for (std::size_t i = 0; i < 1997; ++i) CHECK(!futures[i].get());
    std::future<Result<Outcome>> plain = pipeline.Set("", "v");
    CHECK(pipeline.Flush().error().message.find("2 further") != std::string::npos);
    CHECK(!futures.back().get() && !plain.get() && pipeline.Flush());
    pipeline.Set("k", "v");
  }
  CHECK(lines.find("nobody has read") != std::string::npos);
}

void AStreamAtItsEndIsNoEmptyObject() {
  const Objects files = NewClient().objects("files");
  std::istringstream used("bytes"), empty;
  used.seekg(5);
  CHECK(files.PutFrom("name", used).error().code == Code::kFailedPrecondition);
  CHECK(files.PutFrom("name", empty).error().code == Code::kUnavailable);
  CHECK(files.Put("name", "").error().code == Code::kUnavailable);
  std::ifstream device("/dev/null");
  CHECK(files.PutFrom("name", device).error().code == Code::kFailedPrecondition);
  std::FILE* const temporary = std::tmpfile();
  std::ifstream empty_file("/proc/self/fd/" + std::to_string(fileno(temporary)));
  CHECK(files.PutFrom("name", empty_file).error().code == Code::kUnavailable);
  std::fclose(temporary);
}

void FinishingReportsAnUnknownOutcomeBeforeARefusal() {
  const Client client = NewClient();
  rasputin_pipeline* pipelines[2];
  for (const bool unknown : {false, true}) {
    CHECK_OK(rasputin_pipeline_new(client.native_handle(), nullptr, &pipelines[unknown]));
    rasputin_error error{};
    error.code = RASPUTIN_CODE_UNAVAILABLE;
    error.message = "";
    error.outcome_unknown = unknown;
    rasputin_pipeline_keep_error(pipelines[unknown], &error);
  }
  CHECK(client.Finish().error().outcome_unknown);
  for (rasputin_pipeline* pipeline : pipelines) rasputin_pipeline_free(pipeline);
}

void AFunctionsErrorComesOutAsItIs() {
  const auto done = NewClient().Transact([](Transaction& transaction) -> Status {
    transaction.Set("k", "v");
    return Error{Code::kNotFound, "no such account"};
  });
  CHECK(done.error().code == Code::kNotFound && done.error().message == "no such account");
}

void AFileThatIsNotOpenIsNoEmptyObject() {
  std::ifstream missing("no such file");
  CHECK(NewClient().objects("files").PutFrom("name", missing).error().code == Code::kAborted);
}

void AFailedPutLeavesItsStreamWhereItWas() {
  const Objects files = NewClient().objects("files");
  std::istringstream input("bytes");
  input.exceptions(std::ios::failbit | std::ios::badbit);
  input.ignore(2);
  CHECK(files.PutFrom("name", input).error().code == Code::kUnavailable);
  std::string rest;
  CHECK(input >> rest && rest == "tes");
  CHECK(files.PutFrom("name", input).error().code == Code::kInvalidArgument);
}

void APipeThatWasReadIsRefusedUntilItIsOpenedAnew() {
  const Objects files = NewClient().objects("files");
  int ends[2];
  CHECK(pipe(ends) == 0 && write(ends[1], "bytes", 5) == 5);
  const int anew = open(("/proc/self/fd/" + std::to_string(ends[0])).c_str(), O_RDONLY);
  close(ends[1]);
  CHECK(files.PutFile("name", ends[0]).error().code == Code::kUnavailable);
  CHECK(files.PutFile("name", dup(ends[0])).error().code == Code::kFailedPrecondition);
  PutOptions perhaps_empty;
  perhaps_empty.allow_empty = true;
  CHECK(files.PutFile("name", anew, perhaps_empty).error().code == Code::kUnavailable);
}

void AnOutputWithAPartIsRefusedUntilItIsMoved() {
  std::ostringstream output;
  {
    detail::StreamUse failed(output, std::ios::out);
    failed.NoteUse();
    output << "part";
  }
  const Objects files = NewClient().objects("files");
  CHECK(files.GetTo("name", output).error().code == Code::kFailedPrecondition);
  output.str("");
  CHECK(files.GetTo("name", output).error().code == Code::kUnavailable);
}

void CallbacksStayWithAPipelineThatIsReplaced() {
  int results = 0;
  Pipeline pipeline = NewClient().OpenPipeline().value();
  pipeline.Get("k", {}, [&](const Result<std::optional<Entry>>&) {
    pipeline.Delete("k", {}, [&](const Result<Outcome>&) { ++results; });
  });
  pipeline = NewClient().OpenPipeline().value();
  CHECK(results == 1);
}

void AnEmptyPathDoesNotSwitchSecurityOff() {
  ClientOptions options;
  options.certs_dir = "";
  CHECK(!Client::Connect(dead_endpoint(), options));
}

void ANameDoesNotEndAtAZeroByte() {
  CHECK(!Client::Connect(dead_endpoint() + std::string("\0x", 2)));
}

}  // namespace
}  // namespace rasputin

int main() {
  rasputin::TheLoggerOutlivesItsClientAndHearsOfLostRecords();
  rasputin::DurationsAreRoundedUpAndDoNotOverflow();
  rasputin::ARangeOutlivesItsClientAndEndsWithItsError();
  rasputin::EachOperationOfAPipelineGetsItsResult();
  rasputin::APipelineReportsEachErrorThatNobodyHasReadOnce();
  rasputin::AStreamAtItsEndIsNoEmptyObject();
  rasputin::FinishingReportsAnUnknownOutcomeBeforeARefusal();
  rasputin::AFunctionsErrorComesOutAsItIs();
  rasputin::AFileThatIsNotOpenIsNoEmptyObject();
  rasputin::AFailedPutLeavesItsStreamWhereItWas();
  rasputin::APipeThatWasReadIsRefusedUntilItIsOpenedAnew();
  rasputin::AnOutputWithAPartIsRefusedUntilItIsMoved();
  rasputin::CallbacksStayWithAPipelineThatIsReplaced();
  rasputin::AnEmptyPathDoesNotSwitchSecurityOff();
  rasputin::ANameDoesNotEndAtAZeroByte();
}
