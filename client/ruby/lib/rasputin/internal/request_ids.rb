# frozen_string_literal: true

# This file gives writes their request ids [L-3].

module Rasputin
  module Internal
    # The numbers of one client in one process. It is thread-safe.
    class RequestIds
      WINDOW = 1024

      def self.draw = SecureRandom.random_number(Arguments::UINT64_MAX) + 1

      def initialize
        @lock = Mutex.new
        renew
      end

      # Yields the fields of a RequestId with so many numbers, which are open while the block runs.
      def with(count)
        id = {}
        take(count, id)
        yield id
      ensure
        release(id) if id
      end

      # Fills a Hash that the caller already holds, so that an interrupt cannot lose the number.
      def take(count, id)
        locked do
          renew if @next + count - oldest > WINDOW
          id.update(client_id: @client_id, sequence: @next, acked_below: oldest,
                    issued_at_ms: Clock.wall_ms)
          @next += count
          @open << id[:sequence]
        end
        id
      end

      def release(id)
        locked { @open.delete(id[:sequence]) if id[:client_id] == @client_id }
      end

      private

      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      def oldest = @open.first || @next

      def renew
        @client_id = RequestIds.draw
        @open = []
        @next = 1
      end
    end
  end
end
