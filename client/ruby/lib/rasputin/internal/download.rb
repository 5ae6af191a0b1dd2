# frozen_string_literal: true

# This file reads one object in steps, and checks its bytes.

module Rasputin
  module Internal
    # No call is open while the sink works, so a slow sink meets no deadline.
    class Download
      STEP_BYTES = 8 << 20

      def initialize(transport, fields, offset, length, timeout)
        @transport = transport
        @fields = fields
        @first = @offset = offset
        @end = length ? offset + length : Float::INFINITY
        @timeout = timeout
        @crc = 0
      end

      # Yields the bytes, and returns the ObjectInfo, or nil if there is no such object.
      def run(&)
        responses = step
        info = responses.first.info or return
        @end = [@end, info.size].min
        @fields = { **@fields, at: nil, version: info.version }
        deliver(responses, &)
        deliver(step, &) while @offset < @end
        damaged(0) if @first.zero? && @offset == info.size && @crc != info.crc32c
        ObjectMessages.info(info)
      end

      private

      def step
        length = [@end - @offset, STEP_BYTES - (@offset % STEP_BYTES)].min
        request = Api::OBJECT[:get].encode({ **@fields, offset: @offset, length: })
        patience = @transport.carrying_attempt(@timeout)
        @transport.run(@transport.attempts(@timeout), nil, patience) do |attempt|
          collect(attempt, request)
        end
      end

      # A call that breaks after some bytes counts as a step, because the next one continues it.
      def collect(attempt, request)
        responses = []
        failure = attempt.each_response(Api::OBJECT[:get], request) { |one| responses << one }
        return failure || Failure.broken if responses.empty?
        return responses unless failure
        return failure if responses.last.data.empty?

        @transport.move_on(attempt.connection) if failure.move_on?
        responses
      end

      def deliver(responses)
        began = @offset
        while (response = responses.shift)
          data = response.data
          next if data.empty?

          check(response, data)
          @crc = Crc32c.join(@crc, response.crc32c, data.bytesize)
          @offset += data.bytesize
          yield data
        end
        damaged(@offset) if @offset == began && @offset < @end
      end

      def check(response, data)
        fits = response.offset == @offset && @offset + data.bytesize <= @end
        damaged(@offset) unless fits && Crc32c.of(data) == response.crc32c
      end

      def damaged(offset)
        raise Failure.new(:data_loss, :data_loss,
                          "the bytes of the object are missing or fail their checksum at offset " \
                          "#{offset}; read it again, and check the network and the memory").to_error
      end
    end
  end
end
