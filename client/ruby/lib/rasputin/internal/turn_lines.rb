# frozen_string_literal: true

# This file lets only the oldest transactions of a client ask a node for their turn [L-21].

module Rasputin
  module Internal
    # Each thread that waits inside the gem polls, so hundreds of them would starve the one that has
    # the turn. The younger ones cannot be next anyway, and sleep here. It is thread-safe.
    class TurnLines
      ASKING_MAX = 4
      # Cancelling the scope wakes the waiter.
      Waiter = Struct.new(:began, :scope)

      def initialize
        @lock = Mutex.new
        @lines = {}
      end

      # Yields when the caller is among the oldest of its queue, or the scope or the time has ended.
      def in_front(queue, began, scope, seconds)
        waiter = Waiter.new(began, scope.child)
        change(queue) { |line| line.insert(line.bsearch_index { _1.began > began } || -1, waiter) }
        waiter.scope.pause(seconds)
        yield
      ensure
        change(queue) { |line| line.delete_if { _1.equal?(waiter) } }
      end

      private

      def change(queue)
        Thread.handle_interrupt(Workers::DEFERRED) do
          @lock.synchronize do
            yield line = (@lines[queue] ||= [])
            line.first(ASKING_MAX).each { |waiter| waiter.scope.cancel }
            @lines.delete(queue) if line.empty?
          end
        end
      end
    end
  end
end
