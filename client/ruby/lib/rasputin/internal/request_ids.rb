# frozen_string_literal: true

# This file gives writes their request ids [L-3].

module Rasputin
  module Internal
    # The numbers of one client in one process. It is thread-safe.
    class RequestIds
      WINDOW = 1024
      # After a longer pause between two writes, the process may be a clone of a memory snapshot.
      PAUSE_MS_MAX = 5000

      # One client id, its next number, and the first numbers of its open writes.
      Numbering = Struct.new(:client_id, :upcoming, :pending) do
        def oldest = pending.first || upcoming

        def room?(count) = upcoming + count - oldest <= WINDOW
      end

      def self.draw = SecureRandom.random_number(Arguments::UINT64_MAX) + 1

      def initialize
        @lock = Mutex.new
        @numberings = []
        @last_ms = 0
      end

      # Yields the fields of a RequestId with this many numbers, which are open while the block
      # runs.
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
          note_time
          one = @numberings.find { |numbering| numbering.room?(count) } || add_numbering
          id.update(client_id: one.client_id, sequence: one.upcoming, acked_below: one.oldest,
                    issued_at_ms: @last_ms)
          one.upcoming += count
          one.pending << id[:sequence]
        end
        id
      end

      def release(id)
        locked do
          one = @numberings.find { |numbering| numbering.client_id == id[:client_id] }
          one&.pending&.delete(id[:sequence])
        end
      end

      private

      def locked(&block) = Thread.handle_interrupt(Workers::DEFERRED) { @lock.synchronize(&block) }

      # A pause drops all client ids. Open writes keep theirs in their requests.
      def note_time
        now_ms = Clock.wall_ms
        @numberings.clear if (now_ms - @last_ms).abs > PAUSE_MS_MAX
        @last_ms = now_ms
      end

      def add_numbering = (@numberings << Numbering.new(RequestIds.draw, 1, [])).last
    end
  end
end
