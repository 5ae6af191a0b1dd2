# frozen_string_literal: true

# This file holds one pass of a Cursor over its source.

module Rasputin
  module Internal
    # A source has a method fetch, which returns more items, perhaps none, or nil at the end. After
    # an error or an interrupt it goes on behind the last item. Its scope ends its calls.
    class Pass
      # An interrupt between the arrival of items and their storing would leave a gap.
      WHILE_WAITING = { ::Object => :on_blocking }.freeze

      # Returns a Cursor over the sources that the block makes, or runs it with the user's block.
      # One that reads from now on has begun when it is returned [L-40].
      def self.cursor(transport, user_block, from_now: false, &source)
        cursor = Cursor.new(transport, begun: from_now && !user_block, &source)
        return cursor unless user_block

        cursor.each(&user_block)
        nil
      end

      attr_reader :items

      # The client's scope ends the pass with an error, and the cursor's scope without one.
      def initialize(client_scope, cursor_scope)
        @cursor_scope = cursor_scope
        @scope = client_scope.child
        @source = yield @scope
        @items = []
        @ended = false
        @process = ThisProcess.mark
        cursor_scope.add(self)
      end

      # Waits for the first response.
      def start
        fetch
        started = self
      ensure
        cancel unless started
      end

      # Ends the call of a source that reads from now on. The next fetch resumes it.
      def suspend = @source.cancel

      def version = (@source.version if @source.is_a?(Scan))

      # Waits for an item, and tells whether there is one.
      def fill
        fetch while @items.empty? && !@ended && !@cursor_scope.cancelled?
        !@items.empty? && !@cursor_scope.cancelled?
      end

      def cancel
        @scope.cancel
        @cursor_scope.remove(self)
      end

      # Also lets a named subscriber store its mark, which waits for a node [L-45].
      def close
        cancel
        @source.close if @source.is_a?(Subscription) && @process == ThisProcess.mark
      end

      private

      def fetch
        Forks.refuse unless @process == ThisProcess.mark
        Thread.handle_interrupt(WHILE_WAITING) do
          items = @source.fetch
          items ? @items = items : @ended = true
        end
        cancel if @ended
      rescue ClosedError
        raise unless @cursor_scope.cancelled?
      end
    end
  end
end
