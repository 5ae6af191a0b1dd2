# frozen_string_literal: true

# This file takes a source or a sink back to where a failed transfer has found it [L-27].

module Rasputin
  module Internal
    # One transfer uses it. An IO that cannot go back is refused by later transfers.
    class Bookmark
      SPENT = ObjectSpace::WeakMap.new

      # Yields a bookmark, and goes back to it unless the block has called #drop.
      def self.around(given)
        bookmark = new(given)
        yield bookmark
      ensure
        Thread.handle_interrupt(Workers::DEFERRED) { bookmark&.go_back }
      end

      def initialize(given)
        @io = given
        @start = possibly { given.pos }
        @moved = false
        @size = nil
        @offered = 0
        # The program may have found its own way back to the beginning.
        return if !SPENT.key?(given) || @start&.zero?

        raise FailedPreconditionError.new(
          "an earlier call has used a part of this #{given.class}, which cannot go back; open it " \
          "anew, or pass a file that can seek",
          code: :failed_precondition, reason: :failed_precondition
        )
      end

      # Precedes the first read of a source.
      def move = @moved = true

      # Leaves the IO where it is.
      def drop = @moved = false

      # Writes to a sink.
      def write(data)
        Thread.handle_interrupt(Workers::DEFERRED) { measure } unless @moved
        @offered += data.bytesize
        @io.write(data)
      end

      def go_back
        return unless @moved

        back = @start && possibly { (@offered.zero? || cut_off) && @io.seek(@start).then { true } }
        SPENT[@io] = @io unless back
      end

      private

      # Whatever an IO raises here says that it cannot seek.
      def possibly
        yield
      rescue StandardError, NotImplementedError
        nil
      end

      # Others may write to the same file, so nothing here moves it.
      def measure
        @start &&= possibly { @io.pos }
        @size = @start && possibly { size }
        move
      end

      def size = @io.respond_to?(:size) ? @io.size : @io.flush.stat.size

      # Removes what the transfer has added to the end of a sink, and tells whether it could.
      def cut_off
        return false unless @size

        kept = [@size, @start].max
        position = @io.pos
        return false if position > kept + @offered # Another writer has written in between.

        # Bytes beyond the position are those of another writer.
        @io.truncate(kept) if position > kept && position == size
        true
      end
    end
  end
end
