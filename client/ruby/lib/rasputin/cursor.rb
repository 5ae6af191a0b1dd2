# frozen_string_literal: true

# This file defines the Enumerator that scans, subscriptions, watches and reads return.

module Rasputin
  # A lazy Enumerator over something that is fetched from the cluster in parts.
  #
  # It sends nothing before the first item is asked for. Leaving +each+ in any way, as +break+,
  # +first+ and +find+ do, ends the call, and another +each+ begins anew. But one that reads from
  # now on has begun when it is made, and another +each+ goes on behind its last item.
  #
  # {#next} and {#peek} keep their place until {#close} or {#rewind}, and +each+ goes on from there.
  # They use no Fiber, and after an error or a Timeout they go on behind the last item. One thread
  # reads at a time, but any thread may call {#close}.
  class Cursor < Enumerator
    # @api private
    # The block gets a scope, and returns a source. Its +fetch+ returns more items, or nil.
    def initialize(transport, begun: false, &source)
      @transport = transport
      @source = source
      @held = @latest = nil
      @scopes = Internal::Scope.new
      super() { |yielder| each_item { |item| yielder << item } }
      @held = begin_pass.start if (@begun = begun)
    end

    # Returns the next item, and waits for it if need be.
    # @raise [StopIteration] at the end, and after {#close}
    def next = held.shift

    # Returns the item that {#next} will return.
    # @raise [StopIteration] at the end, and after {#close}
    def peek = held.first

    # Does what {#next} does, and returns the item in an Array.
    def next_values = [held.shift]

    # Does what {#peek} does, and returns the item in an Array.
    def peek_values = [held.first]

    # Ends the call of {#next}, which will then begin anew.
    # @return [self]
    def rewind
      @held&.close
      @held = nil
      self
    end

    # Ends all calls for good. A thread that is waiting for an item comes to the end.
    # @return [nil]
    def close
      @scopes.cancel
      @latest&.close
      nil
    end

    # @return [Integer, nil] the version that a scan shows, once it has begun; nil with +each_page+
    #   or +max_staleness+
    def version = @latest&.version

    # @return [String] the name of the class, without keys
    def inspect = "#<#{self.class.name}>"

    private

    def held
      pass = (@held ||= begin_pass)
      pass.fill ? pass.items : raise(StopIteration, "iteration reached an end")
    end

    def each_item
      pass = @held || begin_pass
      @held = (pass if @begun)
      yield pass.items.shift while pass.fill
    ensure
      @begun ? pass&.suspend : pass&.close
    end

    def begin_pass = @latest = Internal::Pass.new(@transport.scope, @scopes, &@source)
  end
end
