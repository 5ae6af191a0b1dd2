# frozen_string_literal: true

# This file computes the bounds of intervals of keys.

module Rasputin
  module Internal
    # An interval is a pair of binary strings. An empty end is the end of the collection.
    module Interval
      module_function

      # A prefix and bounds together mean the keys that meet all of them.
      def of(prefix: nil, start: nil, stop: nil)
        Arguments.refuse("stop must not be empty; pass nil for no end") if stop == ""
        prefix, start, stop = { prefix:, start:, stop: }.map do |name, given|
          Limits.bound(Arguments.bytes(given.nil? ? "" : given, name))
        end
        [[prefix, start].max, [end_of_prefix(prefix), stop].reject(&:empty?).min || "".b]
      end

      # Returns the fields that name an interval in a request.
      def fields(collection:, **bounds)
        start, stop = of(**bounds)
        { collection: Arguments.collection(collection), start:, end: stop }
      end

      def end_of_prefix(prefix)
        last = prefix.bytesize - 1
        last -= 1 while last >= 0 && prefix.getbyte(last) == 0xff
        last.negative? ? "".b : prefix.byteslice(0, last).b << (prefix.getbyte(last) + 1)
      end

      # Returns the least key above this one, or an empty string if there is none.
      def after(key) = key.bytesize < Limits::KEY_BYTES ? key.b << 0 : end_of_prefix(key)

      def empty?(start, stop) = !stop.empty? && start >= stop
    end
  end
end
