# frozen_string_literal: true

# This file gives the writes of a pipeline their request ids [L-3].

module Rasputin
  module Internal
    # All queues of a pipeline share it. Only the engine's thread uses it.
    class PipelineNumbers
      def initialize
        @client_id = nil
        @next = @acked_below = 1
        @issued_at_ms = 0
        @unanswered = []
      end

      # Notes which writes have ended. It precedes the writes of each message.
      # After a pause, the numbers go on under a new client id.
      def advance
        @unanswered.shift while @unanswered.first&.done?
        @acked_below = @unanswered.first&.sequence || @next
        now_ms = Clock.wall_ms
        @client_id = nil if (now_ms - @issued_at_ms).abs > RequestIds::PAUSE_MS_MAX
        @issued_at_ms = now_ms
      end

      # A write waits rather than leave the window of the oldest one without a result [L-11].
      def room? = @next - @acked_below < RequestIds::WINDOW

      def number(write)
        @client_id ||= RequestIds.draw
        write.fields[:request_id] = { client_id: @client_id, sequence: @next,
                                      acked_below: @acked_below, issued_at_ms: @issued_at_ms }
        @next += 1
        @unanswered << write
      end
    end
  end
end
