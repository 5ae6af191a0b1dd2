// The loads of Rasputin; see load.h. The numbers of fields are those of api/rasputin.

#include <unistd.h>

#include <chrono>
#include <cstring>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/wire/flat_fields.h"
#include "client/cli/bench/http2_link.h"
#include "client/cli/bench/wire.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "tests/bench/generator/load.h"

namespace rasputin::bench {
namespace {

using api::FindBytes;
using api::FindNumber;
using api::FlatFields;

// All callers share one connection.
class GrpcLoad : public Load, private client::Link::Listener {
 public:
  GrpcLoad(const Settings& settings, const char* method)
      : Load(settings), numbers_(settings.callers), responses_(settings.callers), method_(method) {
    const absl::Status status = link_->Connect(0, settings.address);
    Expect(status.ok(), status.message());
  }

  void Start(uint32_t caller, uint64_t number) override {
    numbers_[caller] = number;
    responses_[caller] = 0;
    out_.Clear();
    Encode(number);
    out_.Bytes(1, settings_.name);
    link_->Gather(0, true);
    link_->Start(caller, 0, method_, client::Link::Shape::kPages, out_.bytes());
  }
  void Poll() override {
    link_->Gather(0, false);
    std::unique_lock<std::mutex> lock(mutex_);
    link_->Poll(std::chrono::seconds(1), &lock, this);
  }

 protected:
  // Writes all fields but the collection, the last one first.
  virtual void Encode(uint64_t number) = 0;
  // Returns false if the response holds no result.
  virtual bool Check(uint64_t number, absl::string_view response) = 0;
  virtual void CheckEnd() {}

  client::WireWriter out_;

 private:
  void OnResponse(uint32_t caller, absl::string_view response) override {
    if (Check(numbers_[caller], response)) ++responses_[caller];
  }
  void OnWritten(uint32_t) override {}
  void OnEnd(uint32_t caller, absl::string_view error) override {
    Expect(error.empty() && responses_[caller] > 0, "a call has brought no result:", error);
    CheckEnd();
    done(caller);
  }

  std::vector<uint64_t> numbers_;
  std::vector<uint64_t> responses_;
  const char* const method_;
  const std::unique_ptr<client::Link> link_ = client::NewHttp2Link({});
  std::mutex mutex_;
};

struct Append final : GrpcLoad {
  explicit Append(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.log.v1.LogService/Append") {}

  void Encode(uint64_t number) override {
    const size_t size = settings_.bytes / settings_.records;
    for (size_t record = settings_.records; record-- > 0;) {
      const size_t mark = out_.size();
      out_.Bytes(2, Payload(number).substr(record * size, size));
      out_.Wrap(5, mark);
    }
    out_.Bytes(2, "bench");
  }
  bool Check(uint64_t, absl::string_view response) override {
    OnOffset(FindNumber(response, 2) / settings_.records);
    return FindNumber(response, 1) == 1;
  }
};

// One operation reads the whole stream.
struct Read final : GrpcLoad {
  explicit Read(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.log.v1.LogService/Read") {}

  void Encode(uint64_t) override {
    offset = 0;
    out_.Bytes(2, "bench");
  }
  bool Check(uint64_t, absl::string_view response) override {
    for (FlatFields batches(response); batches.Find(1);) {
      Expect(FindNumber(batches.bytes(), 1) == offset, "the records are out of order");
      for (FlatFields records(batches.bytes()); records.Find(5); ++offset) {
        const absl::string_view value = FindBytes(records.bytes(), 2);
        Expect(value.size() * settings_.records == settings_.bytes, "a record has another size");
        if (offset % settings_.records == 0) OnStored(value);
      }
    }
    return true;
  }
  void CheckEnd() override { EndRead(); }

  uint64_t offset = 0;
};

struct Put final : GrpcLoad {
  explicit Put(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.object.v1.ObjectService/Put") {}

  void Encode(uint64_t number) override {
    out_.Bytes(4, Payload(number));
    out_.Bytes(2, absl::StrCat(number));
  }
  bool Check(uint64_t, absl::string_view response) override {
    return FindNumber(response, 1) == 1 && FindNumber(response, 3) == settings_.bytes;
  }
};

struct Get final : GrpcLoad {
  explicit Get(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.object.v1.ObjectService/Get") {}

  void Encode(uint64_t number) override { out_.Bytes(2, absl::StrCat(Chosen(number))); }
  bool Check(uint64_t number, absl::string_view response) override {
    return FindBytes(response, 4) == Payload(Chosen(number));
  }
};

struct Record final : GrpcLoad {
  explicit Record(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.timeseries.v1.TimeseriesService/Record") {}

  static std::string HistogramOf(uint64_t series, uint64_t time_ms) {
    timeseries::v1::Histogram histogram;
    histogram.set_min(ValueOf(kFirstBucket));
    histogram.set_max(ValueOf(kFirstBucket + kBuckets - 1));
    histogram.set_last(histogram.max());
    for (int bucket = kFirstBucket; bucket < kFirstBucket + kBuckets; ++bucket) {
      const uint64_t count = CountOf(series, time_ms, bucket);
      histogram.add_buckets(bucket);
      histogram.add_counts(count);
      histogram.set_count(histogram.count() + count);
      histogram.set_sum(histogram.sum() + count * ValueOf(bucket));
    }
    return histogram.SerializeAsString();
  }

  void Encode(uint64_t number) override {
    open.insert(number);
    out_.Number(4,
                std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
    out_.Number(3, *open.begin() + 1);
    out_.Number(2, number + 1);
    out_.Number(1, getpid());
    out_.Wrap(3, 0);
    std::string histograms[8];
    for (uint64_t series = 0; series < 8; ++series)
      histograms[series] = HistogramOf(series, TimeOf(number));
    for (uint64_t series = FirstSeries(number) + kCellsInARequest;
         series-- > FirstSeries(number);) {
      const size_t cell = out_.size();
      out_.Bytes(5, histograms[series % 8]);
      out_.Number(3, TimeOf(number));
      const size_t label = out_.size();
      out_.Bytes(2, absl::StrCat(series));
      out_.Bytes(1, "host");
      out_.Wrap(2, label);
      out_.Bytes(1, "rtt");
      out_.Wrap(2, cell);
    }
  }
  bool Check(uint64_t number, absl::string_view response) override {
    open.erase(number);
    Expect(!FlatFields(response).Find(2),
           "cells were refused:", FindBytes(FindBytes(response, 2), 3));
    return true;
  }

  std::set<uint64_t> open;
};

struct Query final : GrpcLoad {
  explicit Query(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.timeseries.v1.TimeseriesService/Query") {}

  void Encode(uint64_t) override {
    const double quantile = 0.99;
    std::memcpy(out_.Space(8, sizeof(quantile)), &quantile, sizeof(quantile));
    out_.Number(6, settings_.from_ms + settings_.stored * kIntervalMs);
    out_.Number(5, settings_.from_ms);
    out_.Bytes(2, "rtt");
  }
  bool Check(uint64_t, absl::string_view bytes) override {
    timeseries::v1::QueryResponse response;
    if (!response.ParseFromString(std::string(bytes)) || response.points_size() != 1 ||
        response.points(0).quantiles_size() != 1)
      return false;
    CheckQuantile(response.points(0).quantiles(0));
    Expect(response.points(0).histogram().count() ==
               settings_.series / 8 * 36 * kBuckets * settings_.stored,
           "the query has counted other values than were recorded");
    return true;
  }
};

struct Sum final : GrpcLoad {
  explicit Sum(const Settings& settings)
      : GrpcLoad(settings, "/rasputin.timeseries.v1.TimeseriesService/Query"),
        selections(SelectionsOf(settings)) {}

  void Encode(uint64_t number) override {
    out_.Number(6, settings_.from_ms + settings_.stored * kIntervalMs);
    out_.Number(5, settings_.from_ms);
    for (const auto& [name, value] : selections[number % selections.size()].labels) {
      const size_t mark = out_.size();
      out_.Bytes(2, value);
      out_.Bytes(1, name);
      out_.Wrap(4, mark);
    }
    out_.Bytes(2, "load");
  }
  bool Check(uint64_t number, absl::string_view bytes) override {
    timeseries::v1::QueryResponse response;
    if (!response.ParseFromString(std::string(bytes)) || response.points_size() != 1) return false;
    Expect(response.points(0).histogram().sum() == selections[number % selections.size()].sum,
           "the sum is not that of the samples");
    return true;
  }

  const std::vector<Selection> selections;
};

}  // namespace

std::unique_ptr<Load> NewRasputinLoad(const std::string& name, const Settings& settings) {
  if (name == "rasputin-append") return std::make_unique<Append>(settings);
  if (name == "rasputin-read") return std::make_unique<Read>(settings);
  if (name == "rasputin-put") return std::make_unique<Put>(settings);
  if (name == "rasputin-get") return std::make_unique<Get>(settings);
  if (name == "rasputin-record") return std::make_unique<Record>(settings);
  if (name == "rasputin-query") return std::make_unique<Query>(settings);
  if (name == "rasputin-sum") return std::make_unique<Sum>(settings);
  return nullptr;
}

}  // namespace rasputin::bench
