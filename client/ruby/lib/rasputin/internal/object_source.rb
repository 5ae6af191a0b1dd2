# frozen_string_literal: true

# This file reads the bytes that are put as an object.

module Rasputin
  module Internal
    # A String or an IO, whose read may give less than was asked for.
    class ObjectSource
      CHUNK_BYTES = 1 << 20

      # Tells whether it has the method as an IO has. That of a Pathname begins anew each time.
      def self.io?(given, method)
        given.respond_to?(method) && !(defined?(::Pathname) && given.is_a?(::Pathname))
      end

      # A regular file had this many bytes left. It is 0 for other sources.
      attr_reader :size

      def initialize(source, bookmark, allow_empty:)
        @io = source.respond_to?(:to_str) ? StringIO.new(Arguments.bytes(source, "source")) : source
        unless ObjectSource.io?(@io, :read)
          Arguments.wrong_type("source", "a String or an open IO", source)
        end
        @buffer = "".b
        @ended = false
        @first = file_state
        @crc = 0
        @size = @left = @first ? [@first.first - position, 0].max : 0
        bookmark.move if @io.equal?(source)
        return unless fill(1).zero?

        bookmark.drop
        return if allow_empty || size_zero?

        raise Failure.unmet("the source gives no byte, so nothing was stored; rewind it, or pass " \
                            "allow_empty to store an empty object").to_error
      end

      def more_than?(size) = fill(size + 1) > size

      # Returns this many bytes, or fewer at the end.
      def take(size)
        fill(size)
        piece = @buffer
        @buffer = piece.byteslice(size..) || "".b
        piece.bytesize > size ? piece.byteslice(0, size) : piece
      end

      private

      # The size of a pipe or a device says nothing.
      def size_zero?
        return @io.stat.then { _1.file? && _1.size.zero? } if @io.respond_to?(:stat)

        @io.respond_to?(:seek) && @io.respond_to?(:size) && @io.size.eql?(0)
      end

      # Pipes and sockets have none.
      def position
        @io.respond_to?(:pos) ? @io.pos : 0
      rescue SystemCallError, IOError
        0
      end

      # Returns the size and the time of change, or nil unless the source is a regular file.
      def file_state
        return unless @io.instance_of?(::File) || (defined?(::Tempfile) && @io.is_a?(::Tempfile))

        @io.size # This writes what the IO has buffered.
        state = @io.stat
        [state.size, state.mtime] if state.file?
      end

      # A file ends at its initial length. Those of /proc have content but no size.
      def read(size)
        return @io.read(size) if @size.zero?

        part = @io.read([size, @left].min) || ""
        @left -= part.bytesize
        @crc = Zlib.crc32(part, @crc)
        check_unchanged if part.empty?
        part
      end

      # Reads the file again, since a longer one may have been written anew.
      def only_grown?
        @io.seek(@first.first - @size)
        again = @size.step(1, -CHUNK_BYTES).reduce(0) do |crc, left|
          Zlib.crc32(@io.read([left, CHUNK_BYTES].min) || "", crc)
        end
        again == @crc && file_state.first > @first.first
      end

      def check_unchanged
        return if file_state == @first || only_grown?

        raise FailedPreconditionError.new(
          "the file has changed while it was read, and nothing was stored; put it again when its " \
          "writer has finished, or put a copy",
          code: :failed_precondition, reason: :failed_precondition
        )
      end

      def fill(size)
        until @ended || @buffer.bytesize >= size
          part = read(size - @buffer.bytesize)
          @ended = part.nil? || part.empty?
          @buffer << part.b unless @ended
        end
        @buffer.bytesize
      end
    end
  end
end
