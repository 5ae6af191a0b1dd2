# frozen_string_literal: true

# This file follows the states of one key with Watch and Get.

module Rasputin
  module Internal
    # A source for a Pass. A block may turn each state into another item.
    class KeyWatch
      EXPIRY_WAIT_MIN = 0.25
      # Only a get notices a collection that was made anew before the first answer to a watch.
      FIRST_WAIT = 1

      def initialize(transport, scope, fields, timeout, &item)
        @item = item || :itself
        @transport = transport
        @scope = scope
        @fields = fields
        @timeout = timeout
        @wait = ChangeWait.new(transport, scope, fields, timeout)
        @after = @entry = nil
      end

      def fetch
        seen = @after && await_change
        response = @transport.call(Api::KV[:get], @fields, @timeout, scope: @scope)
        entry = KeyMessages.get(response.to_h, @fields)
        news = seen.nil? || entry&.version != @entry&.version
        @after = [response.read_version, response.version, seen || 1].max
        @entry = entry
        news ? [entry].map(&@item) : []
      end

      private

      # Returns the version up to which it has watched. An expiry is no change that Watch would
      # report, so the wait ends then. If that cuts a call short, the get that follows decides.
      def await_change
        expires_at = @entry&.expires_at
        limits = [expires_at && [expires_at - Time.now, EXPIRY_WAIT_MIN].max,
                  (FIRST_WAIT unless @wait.knows_history?)]
        @wait.run(@after, limits.compact.min).version
      rescue DeadlineExceededError, UnavailableError
        raise unless expires_at && expires_at - Time.now < EXPIRY_WAIT_MIN

        @after
      end
    end
  end
end
