# frozen_string_literal: true

# This file shows attempts to the gRPC interceptors of a client [L-23].

module Rasputin
  module Internal
    # They see a failure as GRPC::BadStatus, as with a stub. They may add metadata or refuse an
    # attempt, but cannot change a request or its outcome [L-3] [L-6]. It is thread-safe.
    class Interceptors
      # What the gem shows interceptors of a call.
      View = Struct.new(:deadline)

      def initialize(given)
        @all = Array(given).dup.freeze
        @all.grep_v(GRPC::ClientInterceptor) do |other|
          Arguments.wrong_type("each interceptor", "a GRPC::ClientInterceptor", other)
        end
      end

      # Yields the metadata to send, and returns the value of the block or a Failure. The kind is
      # a method of GRPC::ClientInterceptor.
      def around(kind, rpc, request, metadata, seconds)
        return yield metadata if @all.empty?

        sent = outcome = nil
        shown = request ? { request: rpc.decode_request(request) } : { requests: [] }
        shown.update(method: rpc.path, metadata: metadata.dup, call: View.new(Time.now + seconds))
        GRPC::InterceptionContext.new(@all).intercept!(kind, shown) do
          outcome = yield shown[:metadata] unless sent
          sent = true
          outcome.is_a?(Failure) ? raise(status_of(outcome)) : outcome
        end
        sent ? outcome : raise(LocalJumpError, "an interceptor must yield or raise")
      rescue GRPC::BadStatus => e
        sent ? outcome : Failure.of(e.code, e.details, nil)
      end

      private

      def status_of(failure)
        GRPC::BadStatus.new_status_exception(Failure::CODES.index(failure.code), failure.message)
      end
    end
  end
end
