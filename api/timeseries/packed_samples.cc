// See packed_samples.h.

#include "api/timeseries/packed_samples.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/number_code.h"

namespace rasputin::api {
namespace {

// All sums and differences of a column's numbers wrap around.
using Column = std::vector<uint64_t>;
__extension__ using BitBuffer = unsigned __int128;

constexpr size_t kGroupNumbers = 8;
constexpr size_t kWidthMax = 64;
constexpr size_t kZeroGroupsMax = 255 - kWidthMax;
// The usual step is the median of at most this many steps.
constexpr size_t kProbedSteps = 7;
constexpr double kPowersOfTen[] = {1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9};
// In the place of the number of decimals, this says that the column has the values' bits.
constexpr uint8_t kRawValues = 15;
constexpr uint8_t kHasExceptions = 16;

bool IsEarlier(const Sample& one, const Sample& other) { return one.time_ms < other.time_ms; }

uint64_t UsualStep(const Column& numbers) {
  const size_t steps = numbers.size() - 1;
  const size_t probed = std::min(steps, kProbedSteps);
  std::array<int64_t, kProbedSteps> sorted{};
  for (size_t i = 0; i < probed; ++i) {
    const size_t at = i * steps / probed;
    sorted[i] = static_cast<int64_t>(numbers[at + 1] - numbers[at]);
    for (size_t j = i; j > 0 && sorted[j] < sorted[j - 1]; --j) std::swap(sorted[j], sorted[j - 1]);
  }
  return static_cast<uint64_t>(sorted[probed / 2]);
}

uint64_t MagnitudeOf(uint64_t number) { return number >> 63 == 0 ? number : 0 - number; }

char* PutGroups(absl::Span<const uint64_t> residues, char* out) {
  char* zero_groups = nullptr;  // The byte that counts the groups just before, if they were zeros.
  for (size_t first = 0; first < residues.size(); first += kGroupNumbers) {
    const absl::Span<const uint64_t> group = residues.subspan(first, kGroupNumbers);
    uint64_t all = 0;
    for (const uint64_t residue : group) all |= residue;
    if (all == 0) {
      if (zero_groups == nullptr ||
          static_cast<uint8_t>(*zero_groups) == kWidthMax + kZeroGroupsMax)
        *(zero_groups = out++) = kWidthMax;
      *zero_groups = static_cast<char>(static_cast<uint8_t>(*zero_groups) + 1);
      continue;
    }
    zero_groups = nullptr;
    const int width = 64 - __builtin_clzll(all);
    *out++ = static_cast<char>(width);
    BitBuffer bits = 0;
    int held = 0;
    for (const uint64_t residue : group) {
      bits |= BitBuffer{residue} << held;
      for (held += width; held >= 8; held -= 8, bits >>= 8) *out++ = static_cast<char>(bits);
    }
    if (held > 0) *out++ = static_cast<char>(bits);
  }
  return out;
}

// Overwrites the numbers.
char* PutColumn(Column* column, char* out) {
  Column& numbers = *column;
  out = PutVarint(Fold(static_cast<int64_t>(numbers[0])), out);
  if (numbers.size() == 1) return out;
  const uint64_t step = UsualStep(numbers);
  out = PutVarint(Fold(static_cast<int64_t>(step)), out);
  const absl::Span<uint64_t> residues(numbers.data(), numbers.size() - 1);
  uint64_t divisor = 0;
  for (size_t i = 0; i < residues.size(); ++i) {
    residues[i] = numbers[i + 1] - numbers[i] - step;
    if (residues[i] != 0 && divisor != 1 &&
        (divisor == 0 || MagnitudeOf(residues[i]) % divisor != 0))
      divisor = std::gcd(divisor, MagnitudeOf(residues[i]));
  }
  out = PutVarint(divisor, out);
  if (divisor == 0) return out;
  for (uint64_t& residue : residues) {
    if (divisor != 1 && residue != 0) {
      const uint64_t quotient = MagnitudeOf(residue) / divisor;
      residue = residue >> 63 == 0 ? quotient : 0 - quotient;
    }
    residue = Fold(static_cast<int64_t>(residue));
  }
  return PutGroups(residues, out);
}

// Sets one field of all samples.
bool ReadColumn(uint64_t Sample::*field, CellCursor* in, std::vector<Sample>* samples) {
  auto sample = samples->begin();
  auto number = static_cast<uint64_t>(CellCursor::Unfold(in->Varint()));
  (*sample++).*field = number;
  if (sample == samples->end()) return in->ok();
  const auto step = static_cast<uint64_t>(CellCursor::Unfold(in->Varint()));
  const uint64_t divisor = in->Varint();
  while (sample != samples->end()) {
    const auto left = static_cast<size_t>(samples->end() - sample);
    const size_t width = divisor == 0 ? 0 : in->Byte();
    if (divisor == 0 || width > kWidthMax) {
      size_t zeros = divisor == 0 ? left : std::min(left, (width - kWidthMax) * kGroupNumbers);
      for (; zeros > 0; --zeros) (*sample++).*field = number += step;
      continue;
    }
    const size_t count = std::min(left, kGroupNumbers);
    const char* byte = in->Bytes((count * width + 7) / 8).data();
    if (width == 0 || !in->ok()) return false;
    BitBuffer bits = 0;
    for (size_t i = 0, held = 0; i < count; ++i, held -= width, bits >>= width) {
      for (; held < width; held += 8) bits |= BitBuffer{static_cast<uint8_t>(*byte++)} << held;
      const uint64_t folded = static_cast<uint64_t>(bits) & ~uint64_t{0} >> (64 - width);
      (*sample++).*field = number +=
          step + static_cast<uint64_t>(CellCursor::Unfold(folded)) * divisor;
    }
  }
  return in->ok();
}

uint64_t BitsOfDecimal(uint64_t whole, size_t decimals) {
  const auto value = static_cast<double>(static_cast<int64_t>(whole));
  return BitsOfDouble(decimals == 0 ? value : value / kPowersOfTen[decimals]);
}

// It rounds with integers, because some processors would fuse an addition with the multiplication.
std::optional<uint64_t> AsDecimal(uint64_t bits, size_t decimals) {
  const double twice = DoubleOfBits(bits) * kPowersOfTen[decimals] * 2;
  if (!(twice > -0x1p62 && twice < 0x1p62)) return std::nullopt;
  const auto cut = static_cast<int64_t>(twice);
  const auto whole = static_cast<uint64_t>((cut + (cut < 0 ? -1 : 1)) / 2);
  if (BitsOfDecimal(whole, decimals) != bits) return std::nullopt;
  return whole;
}

// Writes the values with this many decimals, and lists those that do not fit, such as a stale
// marker. Stops at the first value that needs more decimals, and returns their number.
size_t ScaleValues(absl::Span<const Sample> samples, size_t decimals, Column* numbers,
                   std::vector<uint32_t>* exceptions) {
  exceptions->clear();
  uint64_t whole = 0;
  std::optional<uint64_t> scaled_bits;
  for (size_t i = 0; i < samples.size(); (*numbers)[i++] = whole) {
    if (samples[i].bits == scaled_bits) continue;
    if (const std::optional<uint64_t> scaled = AsDecimal(samples[i].bits, decimals)) {
      whole = *scaled;
      scaled_bits = samples[i].bits;
      continue;
    }
    for (size_t more = decimals + 1; more < std::size(kPowersOfTen); ++more) {
      if (AsDecimal(samples[i].bits, more).has_value()) return more;
    }
    exceptions->push_back(static_cast<uint32_t>(i));
    if (exceptions->size() > samples.size() / 4) return kRawValues;
  }
  return decimals;
}

char* PutValues(absl::Span<const Sample> samples, Column* numbers, char* out) {
  std::vector<uint32_t> exceptions;
  size_t decimals = 0;
  while (decimals != kRawValues) {
    const size_t needed = ScaleValues(samples, decimals, numbers, &exceptions);
    if (std::exchange(decimals, needed) == needed) break;
  }
  if (decimals == kRawValues) {
    exceptions.clear();
    for (size_t i = 0; i < samples.size(); ++i) (*numbers)[i] = samples[i].bits;
  }
  *out++ = static_cast<char>(decimals | (exceptions.empty() ? 0 : kHasExceptions));
  out = PutColumn(numbers, out);
  uint32_t before = 0;
  for (const uint32_t place : exceptions)
    out = PutFixed64(samples[place].bits, PutVarint(place - std::exchange(before, place), out));
  return out;
}

bool ReadValues(CellCursor* in, std::vector<Sample>* samples) {
  const uint8_t form = in->Byte();
  const size_t decimals = form & ~kHasExceptions;
  if (!ReadColumn(&Sample::bits, in, samples)) return false;
  if (form == kRawValues) return in->AtEnd();
  if (decimals >= std::size(kPowersOfTen) || in->AtEnd() != ((form & kHasExceptions) == 0))
    return false;
  for (Sample& sample : *samples) sample.bits = BitsOfDecimal(sample.bits, decimals);
  for (uint64_t place = 0; !in->AtEnd();) {
    const uint64_t gap = in->Varint();
    if (gap >= samples->size() - place) return false;
    (*samples)[place += gap].bits = in->Fixed64();
  }
  return in->ok();
}

}  // namespace

std::string PackSamples(absl::Span<const Sample> samples) {
  // Each column takes less than 9 bytes for a sample, and a quarter of them may be exceptions.
  std::string packed(8 * kCodeBytesMax + 22 * samples.size(), '\0');
  Column numbers(samples.size());
  for (size_t i = 0; i < samples.size(); ++i) numbers[i] = samples[i].time_ms;
  char* out = PutColumn(&numbers, PutVarint(samples.size(), packed.data()));
  out = PutValues(samples, &numbers, out);
  return std::string(packed.data(), out);
}

bool UnpackSamples(absl::string_view packed, std::vector<Sample>* samples) {
  CellCursor in(packed);
  const uint64_t count = in.Varint();
  if (count == 0 || count > kPackedSamplesMax) return false;
  samples->resize(count);
  return ReadColumn(&Sample::time_ms, &in, samples) && ReadValues(&in, samples) &&
         std::adjacent_find(samples->begin(), samples->end(), [](Sample one, Sample next) {
           return !IsEarlier(one, next);
         }) == samples->end();
}

void MergeSamples(absl::Span<const Sample> others, std::vector<Sample>* samples) {
  if (others.empty()) return;
  if (samples->empty() || IsEarlier(samples->back(), others.front())) {
    samples->insert(samples->end(), others.begin(), others.end());
    return;
  }
  std::vector<Sample> all;
  all.reserve(samples->size() + others.size());
  std::set_union(samples->begin(), samples->end(), others.begin(), others.end(),
                 std::back_inserter(all), IsEarlier);
  samples->swap(all);
}

void MergeValuesOverStale(absl::Span<const Sample> others, std::vector<Sample>* samples) {
  const size_t all = samples->size() + others.size();
  MergeSamples(others, samples);
  if (samples->size() == all) return;
  for (Sample& sample : *samples) {
    if (sample.bits != kStaleSampleBits) continue;
    const Sample* const twin = std::lower_bound(others.begin(), others.end(), sample, IsEarlier);
    if (twin != others.end() && twin->time_ms == sample.time_ms) sample = *twin;
  }
}

void SortSamples(std::vector<Sample>* samples) {
  const auto comes_first = [](Sample a, Sample b) {
    return a.time_ms != b.time_ms ? a.time_ms < b.time_ms
                                  : a.bits != kStaleSampleBits && b.bits == kStaleSampleBits;
  };
  if (!std::is_sorted(samples->begin(), samples->end(), comes_first))
    std::stable_sort(samples->begin(), samples->end(), comes_first);
  samples->erase(std::unique(samples->begin(), samples->end(),
                             [](Sample one, Sample next) { return one.time_ms == next.time_ms; }),
                 samples->end());
}

}  // namespace rasputin::api
