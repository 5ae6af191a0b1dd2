# frozen_string_literal: true

# This file runs work in the background.

module Rasputin
  module Internal
    # A named thread whose error is kept for its owner, whatever Thread.abort_on_exception says.
    # The work ends when its scope is cancelled.
    class Task
      def initialize(name)
        @result = @error = nil
        @process = ThisProcess.mark
        @thread = Thread.new do
          Thread.current.name = "rasputin-#{name}"
          # An inherited mask would keep the end of the process from killing the thread.
          Thread.handle_interrupt(Workers::IMMEDIATE) { @result = yield }
        rescue StandardError => e
          @error = e
        end
      end

      def done? = !@thread.alive?

      # After a fork without Ruby's hooks, the parent's threads seem to live for ever [L-4].
      def join(seconds = nil)
        @thread.join(seconds) unless @thread == Thread.current || @process != ThisProcess.mark
      end

      def value
        join
        @error ? raise(@error) : @result
      end
    end
  end
end
