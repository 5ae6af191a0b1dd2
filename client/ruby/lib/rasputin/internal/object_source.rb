# frozen_string_literal: true

# This file reads the bytes that are put as an object.

module Rasputin
  module Internal
    # A String or an IO, whose read may give less than was asked for.
    class ObjectSource
      def initialize(source)
        @io = source.respond_to?(:to_str) ? StringIO.new(Arguments.bytes(source, "source")) : source
        # Pathname#read begins at the first byte each time, so the object would never end.
        if !@io.respond_to?(:read) || (defined?(::Pathname) && @io.is_a?(::Pathname))
          Arguments.wrong_type("source", "a String or an open IO", source)
        end
        @buffer = "".b
        @ended = false
      end

      def more_than?(size) = fill(size + 1) > size

      # Returns so many bytes, or fewer at the end.
      def take(size)
        fill(size)
        piece = @buffer
        @buffer = piece.byteslice(size..) || "".b
        piece.bytesize > size ? piece.byteslice(0, size) : piece
      end

      private

      def fill(size)
        until @ended || @buffer.bytesize >= size
          part = @io.read(size - @buffer.bytesize)
          @ended = part.nil? || part.empty?
          @buffer << part.b unless @ended
        end
        @buffer.bytesize
      end
    end
  end
end
