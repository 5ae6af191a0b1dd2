# frozen_string_literal: true

# Checks when the client logs, and what interceptors see and can do.

require "logger"
require_relative "node_case"

module Rasputin
  # The scenarios of tests/clients check real outages.
  class ObservingTest < NodeCase
    # It hands each call to a block.
    class Hook < GRPC::ClientInterceptor
      def request_response(**shown, &call) = @options.call(shown, call)
      alias bidi_streamer request_response
    end

    def test_an_outage_is_told_after_3_s_every_30_s_and_at_its_end_also_if_it_is_partial
      assert_empty log_of([0, 2], partial: false)
      [false, true].each do |partial|
        assert_equal ["for 3 s", "for 33 s", "again"], log_of([0, 2, 3, 32, 33, 34], partial:)
      end
    end

    def test_an_interceptor_sees_messages_and_its_value_does_not_count
      seen = nil
      intercept { |shown, call| seen = [shown[:method], shown[:request].key, call.call.version] }
      assert_equal 1, @client.set("k", "v").version
      assert_equal ["/rasputin.kv.v1.KvService/Set", "k", 1], seen
    end

    def test_an_interceptor_can_refuse_calls_and_pipelines
      intercept { raise GRPC::PermissionDenied }
      assert_raises(PermissionDeniedError) { @client.set("k", "v") }
      assert_raises(PermissionDeniedError) { @client.pipeline { _1.get("k") } }
    end

    def test_the_error_of_an_interceptor_reaches_the_program
      intercept { raise IOError }
      assert_raises(IOError) { @client.get("k") }
      assert_match(/IOError/, @client.pipeline { _1.get("k").error }.message)
    end

    def test_the_key_of_a_conflict_is_a_value_that_the_error_does_not_show
      named = { collection: "shop", key: "secret" }
      detail = { reason: :ERROR_REASON_CONFLICT, conflict: named }
      error = Internal::Failure.of_operation({ code: 10, message: "held", detail: }).to_error
      assert_equal ConflictKey.new(**named, stop: nil), Marshal.load(Marshal.dump(error)).conflict
      refute_match(/secret/, error.inspect + error.full_message)
    end

    private

    def intercept(&block)
      @client.close
      @client = Client.new(endpoint, timeout: PATIENCE, interceptors: [Hook.new(block)])
    end

    # Lets one call fail at these seconds, and then succeed.
    def log_of(seconds, partial:)
      journal = Internal::Journal.new(["node:1"], Logger.new(text = StringIO.new))
      call = Struct.new(:failing_since).new
      began = Internal::Clock.now.ceil
      seconds.each do |second|
        journal.failed(call, Internal::Failure.silent, true, began + second)
        journal.answered(nil) if partial
      end
      journal.answered(call)
      text.string.scan(/for \d+ s|again/)
    end
  end
end
