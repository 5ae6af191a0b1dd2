# frozen_string_literal: true

# This file turns the responses of a subscription into batches of whole transactions.

module Rasputin
  module Internal
    # A source for a Pass.
    class Subscription
      def initialize(transport, scope, fields, timeout)
        @feed = Feed.new(transport, scope, Api::CHANGE[:subscribe], timeout)
        @scope = scope
        @fields = fields
        @mark = fields[:after] || 0
        @position = fields[:position]
        @held = []
        @receipts = (Receipts.new(transport, fields, timeout) if fields[:name])
      end

      def fetch
        offer_mark if @receipts
        first = false
        response = @feed.read do
          first = true
          @held = []
          @position ? { **@fields, after: nil, position: @position } : @fields
        end
        refuse_older_node if response.position.empty?
        @held.concat(response.changes.map { KeyMessages.change(_1, @fields[:keys_only]) })
        batches = take(response)
        @feed.served unless first || batches.empty?
        batches
      end

      # Follows the end of the scope.
      def close = @receipts&.close

      def cancel = @feed.drop

      private

      def offer_mark
        @receipts.offer_mark(@scope)
      rescue Error
        @feed.drop
        raise
      end

      def refuse_older_node
        @feed.drop
        raise Failure.unmet("#{Failure::UPGRADE_ADVICE}: a node gives a subscription no " \
                            "positions").to_error
      end

      # In a partial response, the changes above the mark wait for the rest of their version.
      def take(response)
        partial = response.partial
        return [] if partial && response.complete_to <= @mark

        @mark = [@mark, response.complete_to].max
        @position = response.position
        ready, @held = @held.partition { |change| !partial || change.version <= @mark }
        [ChangeBatch.of(ready, @mark, @position, @receipts&.issue(@position, ready))]
      end
    end
  end
end
