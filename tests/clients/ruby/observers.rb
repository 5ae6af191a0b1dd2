# frozen_string_literal: true

# This file holds the logger and the interceptor of a client that is observed.

# It adds a header to every call.
class Marker < GRPC::ClientInterceptor
  def request_response(metadata:, **)
    metadata["x-driver"] = "observed"
    yield
  end
  alias server_streamer request_response
  alias bidi_streamer request_response
end

# It keeps the lines of a logger.
Collector = Struct.new(:lines) do
  { debug: "debug", info: "info", warn: "warning" }.each do |level, severity|
    define_method(level) { |message| lines << { severity:, message: } }
  end
end
