// Implements http_parser.h with Boost.Beast.
//
// Beast leaves an unfinished line to its caller, and its versions differ in what they do with one:
// 1.91 scans it anew with each byte, while 1.81 reports no error until the head ends, and limits
// neither trailers nor the line before a chunk. So Beast gets only whole lines here.

#include "api/console/http/http_parser.h"

#include <glog/logging.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/version.hpp>
#include <utility>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

#ifdef BOOST_NO_EXCEPTIONS
// Beast reports bad input by error codes, so only a fault of the program comes here.
void boost::throw_exception(const std::exception& error, const boost::source_location& place) {
  LOG(FATAL) << error.what() << " in " << place.function_name();
}
#endif

namespace rasputin::api {
namespace {

namespace beast = boost::beast;

constexpr absl::string_view kLineEnd = "\r\n";
constexpr char kFirstLineAdvice[] = "Begin the request with a line such as `GET /path HTTP/1.1`.";
constexpr char kTargetAdvice[] =
    "Begin the address with / or http://, and percent-encode all bytes outside of ASCII.";
constexpr char kHeaderAdvice[] =
    "Write each header as `Name: value` without control characters, and end it with CR LF.";
constexpr char kLengthAdvice[] =
    "Send either one Content-Length with one number, or a Transfer-Encoding that ends with "
    "`chunked`.";
constexpr char kChunkAdvice[] =
    "Send each chunk as its size in hexadecimal digits, CR LF, that many bytes, and CR LF.";
constexpr char kSizeAdvice[] = "Shorten the address or the headers.";

// What Beast has reported.
struct Findings : HttpParser::Message {
  uint64_t bytes_to_come = 0;  // They remain of the body, or of its current chunk.
  bool chunked = false;
  bool ends_with_connection = false;
  bool complete = false;
};

template <bool kIsRequest>
class BeastParser final : public beast::http::basic_parser<kIsRequest> {
 public:
  explicit BeastParser(Findings* found) : found_(*found) {
    // The defaults are 8 KiB and, for a request, 1 MiB. Our callers have their own limits.
    this->header_limit(INT32_MAX);
    this->body_limit(UINT64_MAX);
  }

 private:
  using Text = beast::string_view;
  using Error = beast::error_code;

  void on_request_impl(beast::http::verb, Text, Text target, int version, Error&) override {
    found_.target.assign(target.data(), target.size());
    found_.is_old = version == 10;
  }
  void on_response_impl(int status, Text, int version, Error&) override {
    found_.status = status;
    found_.is_old = version == 10;
  }
  void on_field_impl(beast::http::field, Text name, Text value, Error&) override {
    found_.name = absl::AsciiStrToLower(absl::string_view(name.data(), name.size()));
    found_.value.assign(value.data(), value.size());
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(beast::http::field, Text, Text, Error&) override {}
#endif
  void on_header_impl(Error&) override {
    found_.keeps_alive = !found_.is_old && this->keep_alive();
    found_.chunked = this->chunked();
    found_.ends_with_connection = this->need_eof();
    found_.bytes_to_come = this->content_length().value_or(0);
  }
  void on_body_init_impl(const boost::optional<uint64_t>&, Error&) override {}
  size_t on_body_impl(Text piece, Error&) override {
    found_.body_piece = {piece.data(), piece.size()};
    found_.bytes_to_come -= piece.size();
    return piece.size();
  }
  void on_chunk_header_impl(uint64_t size, Text, Error&) override { found_.bytes_to_come = size; }
  size_t on_chunk_body_impl(uint64_t, Text piece, Error& error) override {
    return on_body_impl(piece, error);
  }
  void on_finish_impl(Error&) override { found_.complete = true; }

  Findings& found_;
};

// Beast takes any word for a target (RFC 9112, 3.2).
bool HasValidTarget(const HttpParser::Message& request) {
  const absl::string_view target = request.target;
  if (!std::all_of(target.begin(), target.end(), absl::ascii_isgraph)) return false;
  if (target.front() == '/' || target.front() == '*' || request.method == "CONNECT") return true;
  const size_t scheme_size =
      std::find_if_not(target.begin(), target.end(), absl::ascii_isalpha) - target.begin();
  absl::string_view rest = target.substr(scheme_size);
  return scheme_size > 0 && absl::ConsumePrefix(&rest, "://") &&
         rest.find_first_of("/?") <= rest.find_first_of("\"#<>\\^`{|}");  // No host has these.
}

bool IsListItem(absl::string_view item, absl::string_view word) {
  return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(item), word);
}

// Beast would refuse `Connection: keep-alive, timeout=5`. Only the option `close` matters to us.
void DropConnectionOptions(std::string* header) {
  if (!absl::StartsWithIgnoreCase(*header, "connection:") &&
      !absl::StartsWithIgnoreCase(*header, "proxy-connection:")) {
    return;
  }
  const size_t value_begins = header->find(':') + 1;
  bool closes = false;
  for (const absl::string_view item : absl::StrSplit(header->substr(value_begins), ',')) {
    closes |= IsListItem(item, "close");
  }
  header->resize(value_begins);
  header->append(closes ? "close\r\n" : "\r\n");
}

// No sender may put blanks into the line before a chunk, and proxies disagree on what they mean.
bool HasUnquotedBlank(absl::string_view line) {
  bool quoted = false;
  for (size_t i = 0; i < line.size(); i += line[i] == '\\' ? 2 : 1) {
    if (line[i] == '"') quoted = !quoted;
    if (!quoted && absl::ascii_isblank(line[i])) return true;
  }
  return false;
}

}  // namespace

// Gathers lines for Beast. Each private function returns kNeedsMore if it has nothing to report.
class HttpParser::Feeder {
 public:
  explicit Feeder(const Options& options)
      : options_(options), beast_(std::in_place_type<BeastParser<true>>, &found_) {
    if (options.reads_answer) beast_.emplace<BeastParser<false>>(&found_);
  }

  const Message& message() const { return found_; }

  Event Next(absl::string_view* input) {
    while (!refused_ && !found_.complete) {
      if (input->empty()) return Event::kNeedsMore;
      const Event event = Step(input);
      if (event != Event::kNeedsMore) return event;
    }
    return refused_ ? Event::kRefused : Event::kEnd;
  }

 private:
  enum class Part { kFirstLine, kHeaders, kBody, kTrailers };

  Event Step(absl::string_view* input) {
    if (found_.bytes_to_come > 0) {
      if (Feed(*input)) return RefuseSyntax();
      input->remove_prefix(found_.body_piece.size());
      follows_chunk_ = true;
      return Event::kBody;
    }
    const char byte = input->front();
    if (part_ == Part::kHeaders && EndsWith('\n')) {
      if (!absl::ascii_isblank(byte)) return TakeHeader();
      lines_.resize(lines_.size() - kLineEnd.size());  // Beast itself unfolds only up to 4 KiB.
      folded_ = true;
    }
    input->remove_prefix(1);
    if (part_ == Part::kBody) {
      if (lines_.size() >= options_.head_bytes_max) return RefuseSyntax();
    } else if (++head_bytes_ > options_.head_bytes_max) {
      return Refuse(Fault::kLongHead, kSizeAdvice);
    }
    return AddByte(byte);
  }

  Event AddByte(char byte) {
    // Empty lines may precede a message (RFC 9112, 2.2).
    if (part_ == Part::kFirstLine && lines_.empty() && (byte == '\r' || byte == '\n')) {
      return Event::kNeedsMore;
    }
    if (byte == '\n') return EndLine();
    // A client of another protocol may never end its line.
    if (EndsWith('\r') || (absl::ascii_iscntrl(byte) && byte != '\r' && byte != '\t')) {
      return RefuseSyntax();
    }
    if (part_ == Part::kFirstLine) return AddToFirstLine(byte);
    if (part_ != Part::kHeaders || lines_.size() < options_.kept_header_bytes_max || byte == '\r') {
      lines_.push_back(byte);
    } else if (lines_.size() == options_.kept_header_bytes_max) {
      lines_.append("<cut>");
    }
    return Event::kNeedsMore;
  }

  Event AddToFirstLine(char byte) {
    if (lines_.size() >= options_.first_line_bytes_max) {
      return Refuse(Fault::kLongFirstLine, kSizeAdvice);
    }
    if (!options_.reads_answer && found_.method.empty() && !absl::ascii_isupper(byte)) {
      if (lines_.empty() || (byte != ' ' && byte != '-')) return RefuseSyntax();
      if (byte == ' ') {
        if (lines_ == "PRI") return RefuseSyntax();  // So begins HTTP/2.
        if (beast::http::string_to_verb(lines_) == beast::http::verb::unknown) {
          return Refuse(Fault::kUnknownMethod, "Use a method of HTTP, such as GET or POST.");
        }
        found_.method = lines_;
      }
    }
    // Several spaces count as one (RFC 9112, 3).
    if (options_.reads_answer || byte != ' ' || !EndsWith(' ')) lines_.push_back(byte);
    return Event::kNeedsMore;
  }

  Event EndLine() {
    if (!EndsWith('\r')) {
      // Scripts send such requests as "GET /livez HTTP/1.0\n\n".
      const bool tolerated = part_ == Part::kFirstLine ||
                             (part_ == Part::kHeaders && (options_.lenient || lines_.empty()));
      if (!tolerated) return RefuseSyntax();
      lines_.push_back('\r');
    }
    lines_.push_back('\n');
    if (part_ == Part::kFirstLine) return TakeFirstLine();
    if (part_ == Part::kHeaders) return lines_ == kLineEnd ? TakeHeadEnd() : Event::kNeedsMore;
    if (part_ == Part::kBody) return TakeChunkLine();
    return absl::EndsWith(lines_, "\r\n\r\n") && FeedLines() ? RefuseSyntax() : Event::kNeedsMore;
  }

  Event TakeFirstLine() {
    lines_.resize(lines_.size() - kLineEnd.size());
    if (options_.reads_answer) {
      lines_.push_back(' ');  // Beast demands a space after the status even if no phrase follows.
    } else if (options_.lenient && absl::ascii_isdigit(lines_.back())) {
      lines_.back() = std::min(lines_.back(), '1');
    }
    lines_.append("\r\n");
    if (FeedLines() != beast::http::error::need_more || !lines_.empty()) return RefuseSyntax();
    if (!options_.reads_answer && !HasValidTarget(found_)) {
      return Refuse(Fault::kMalformed, kTargetAdvice);
    }
    part_ = Part::kHeaders;
    return Event::kNeedsMore;
  }

  Event TakeHeader() {
    DropConnectionOptions(&lines_);
    lines_.push_back('\r');  // Beast looks one byte ahead, to see that the header is not folded.
    const beast::error_code error = FeedLines();
    lines_.clear();
    if (error == beast::http::error::bad_field) return RefuseSyntax();
    // AddByte has checked the characters of the value, so other errors concern the body's length.
    bool clear = error == beast::http::error::need_more;
    // Beast takes a repeated or folded length, and `chunked x` for `chunked`. A proxy may not.
    const bool folded = std::exchange(folded_, false);
    const absl::string_view value = found_.value;
    if (found_.name == "content-length") {
      clear &= !folded && !std::exchange(has_length_, true) && !absl::StrContains(value, ',');
    } else if (found_.name == "transfer-encoding" && !value.empty()) {
      clear &= !folded;
      has_coding_ = true;
      last_coding_is_chunked_ = IsListItem(value.substr(value.rfind(',') + 1), "chunked");
    }
    return clear ? Event::kHeader : Refuse(Fault::kMalformed, kLengthAdvice);
  }

  Event TakeHeadEnd() {
    if (FeedLines()) return RefuseSyntax();
    // Beast ignores an unknown coding, and would take the body for the next request.
    const bool chunked = found_.chunked && last_coding_is_chunked_;
    if ((has_coding_ && !chunked) || found_.ends_with_connection) {
      return Refuse(Fault::kMalformed, kLengthAdvice);
    }
    lines_.shrink_to_fit();
    part_ = Part::kBody;
    return Event::kHeadEnd;
  }

  // Beast wants the end of a chunk with the next size, and the last size with all trailers.
  Event TakeChunkLine() {
    absl::string_view line = lines_;
    if (follows_chunk_ && !absl::ConsumePrefix(&line, kLineEnd)) return RefuseSyntax();
    if (line.empty()) return Event::kNeedsMore;
    if (HasUnquotedBlank(line)) return RefuseSyntax();
    const size_t zeros = line.find_first_not_of('0');
    if (zeros > 0 && (line[zeros] == '\r' || line[zeros] == ';')) {
      part_ = Part::kTrailers;
      return Event::kNeedsMore;
    }
    return FeedLines() ? RefuseSyntax() : Event::kNeedsMore;
  }

  beast::error_code Feed(absl::string_view bytes, size_t* taken_bytes = nullptr) {
    beast::error_code error;
    const boost::asio::const_buffer buffer(bytes.data(), bytes.size());
    const size_t taken = std::visit([&](auto& one) { return one.put(buffer, error); }, beast_);
    if (taken_bytes != nullptr) *taken_bytes = taken;
    return error;
  }

  beast::error_code FeedLines() {
    size_t taken_bytes = 0;
    const beast::error_code error = Feed(lines_, &taken_bytes);
    lines_.erase(0, taken_bytes);
    return error;
  }

  bool EndsWith(char byte) const { return !lines_.empty() && lines_.back() == byte; }

  Event RefuseSyntax() {
    if (part_ == Part::kFirstLine) return Refuse(Fault::kNotHttp, kFirstLineAdvice);
    return Refuse(Fault::kMalformed, part_ == Part::kBody ? kChunkAdvice : kHeaderAdvice);
  }

  Event Refuse(Fault fault, const char* advice) {
    refused_ = true;
    found_.fault = fault;
    found_.advice = advice;
    return Event::kRefused;
  }

  const Options options_;
  Findings found_;
  std::variant<BeastParser<true>, BeastParser<false>> beast_;
  Part part_ = Part::kFirstLine;
  std::string lines_;  // Beast has not taken these bytes yet.
  size_t head_bytes_ = 0;
  bool folded_ = false;  // The current header has several lines.
  bool has_length_ = false;
  bool has_coding_ = false;
  bool last_coding_is_chunked_ = false;
  bool follows_chunk_ = false;
  bool refused_ = false;
};

HttpParser::HttpParser(const Options& options) : feeder_(std::make_unique<Feeder>(options)) {}
HttpParser::HttpParser(HttpParser&&) noexcept = default;
HttpParser& HttpParser::operator=(HttpParser&&) noexcept = default;
HttpParser::~HttpParser() = default;

HttpParser::Event HttpParser::Next(absl::string_view* input) { return feeder_->Next(input); }

const HttpParser::Message& HttpParser::message() const { return feeder_->message(); }

absl::string_view ReasonPhraseOf(int status) {
  const beast::http::status known = beast::http::int_to_status(static_cast<unsigned>(status));
  if (known == beast::http::status::unknown) return "Error";
  const beast::string_view phrase = beast::http::obsolete_reason(known);
  return {phrase.data(), phrase.size()};
}

}  // namespace rasputin::api
