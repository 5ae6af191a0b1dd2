# frozen_string_literal: true

# This file reads one partition, or all, over as many streams as it takes.

module Rasputin
  module Internal
    # A source for a Pass. It keeps its limit, and without follow the ends that it saw first.
    class LogReading
      Place = Struct.new(:next_offset, :end_offset)

      def initialize(transport, scope, fields, start, timeout)
        @feed = Feed.new(transport, scope, Api::LOG[:read], timeout)
        @fields = fields
        @start = start
        @left = fields[:limit] || Float::INFINITY
        @places = nil
        @history = nil
      end

      def fetch
        return if ended?

        first = false
        response = @feed.read { request.tap { first = true } }
        @feed.served unless first
        @history = response.history unless response.history.empty?
        return note_places(response.places) if first && @fields[:all_partitions]

        partition = @fields[:partition] || response.partition
        @places ||= { partition => Place.new(response.next_offset, response.end_offset) }
        take(response, partition)
      end

      def cancel = @feed.drop

      private

      def ended? = @left.zero? || @places&.each_value&.all? { _1.next_offset >= end_of(_1) }

      def end_of(place) = @fields[:follow] ? Float::INFINITY : place.end_offset

      def room(place) = [end_of(place) - place.next_offset, @left].min.clamp(0..)

      # A resumed stream may begin behind trimmed records.
      def note_places(places)
        @places ||= places.to_h { [_1.partition, Place.new(0, _1.end_offset)] }
        places.each { |place| @places.fetch(place.partition).next_offset = place.next_offset }
        []
      end

      # A stream goes too far if it has passed over trimmed records.
      def take(response, partition)
        place = @places.fetch(partition)
        bound = place.next_offset + room(place)
        records = response.batches.to_a.flat_map { LogMessages.records_of(_1, partition, @history) }
        reached = response.next_offset.clamp(place.next_offset, bound)
        @left -= reached - place.next_offset
        place.next_offset = reached
        records.take_while { |record| record.offset < bound }
      end

      # "From the end" must not begin again at another node, which would skip records.
      def request
        return { **@fields, **@start } unless @places

        place = @places[@fields[:partition]]
        limit = place ? room(place) : @left
        start = place ? { from_offset: place.next_offset } : { places: all_places }
        { **@fields, **start, history: @history, limit: (limit if limit.finite?) }
      end

      def all_places = @places.map { |partition, place| { partition:, **place.to_h } }
    end
  end
end
