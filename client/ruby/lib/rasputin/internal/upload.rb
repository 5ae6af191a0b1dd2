# frozen_string_literal: true

# This file writes one object, as one Put or in chunks.

module Rasputin
  module Internal
    # Only Put and Publish count as writes, because no other step changes what readers see.
    class Upload
      SMALL_BYTES = 1 << 20
      PIECES_UNDER_WAY = 6
      # An upload that cannot be aborted in this time is left to end by itself.
      ABORT_SECONDS = 1
      # A node counts the chunks range after range when it publishes them.
      PUBLISH_SECONDS_PER_GIB = 0.5

      def initialize(transport, place, options, timeout)
        @transport = transport
        @place = place
        @options = options
        @timeout = timeout
        @size = @crc = 0
        @pieces = []
      end

      # Returns a PutResponse.
      def run(source)
        return in_pieces(source) if source.more_than?(SMALL_BYTES)

        data = source.take(SMALL_BYTES)
        write(:put, { data:, size: data.bytesize, crc32c: Crc32c.of(data) }, @timeout)
      end

      private

      def in_pieces(source)
        fields = { options: @options, size: source.size, **@place }
        upload = @transport.call(Api::OBJECT[:begin_upload], fields, @timeout)
        @id = upload.upload_id
        send_pieces(source, upload)
        timeout = @timeout + (PUBLISH_SECONDS_PER_GIB * (@size >> 30))
        result = write(:publish, { upload_id: @id, size: @size, crc32c: @crc }, timeout).result
      ensure
        abort_upload if @id && !result&.success
      end

      def send_pieces(source, upload)
        scope = @transport.scope.child
        keeper = Task.new("upload") { prolong(scope, upload.prolong_every_ms / 1000.0) }
        until (data = source.take(upload.piece_bytes)).empty?
          @pieces.shift.value while @pieces.size >= PIECES_UNDER_WAY || @pieces.first&.done?
          @pieces << start_piece(data, scope)
        end
        @pieces.each(&:value)
      ensure
        scope&.cancel
        [keeper, *@pieces].compact.each(&:join)
      end

      def start_piece(data, scope)
        fields = { data:, offset: @size, crc32c: Crc32c.of(data) }
        @crc = Crc32c.join(@crc, fields[:crc32c], data.bytesize)
        @size += data.bytesize
        attempt_timeout = @transport.carrying_attempt(@timeout)
        Task.new("upload") { step(:put_piece, fields, @timeout, scope:, attempt_timeout:) }
      end

      def prolong(scope, seconds)
        while scope.pause(seconds)
          begin
            step(:prolong_upload, {}, @timeout, scope:)
          rescue Error
            next # If the failure matters, the next piece will tell.
          end
        end
      end

      def abort_upload
        step(:abort_upload, {}, ABORT_SECONDS)
      rescue Error
        nil
      end

      def step(method, fields, timeout, **options)
        fields = { upload_id: @id, **@place, **fields }
        @transport.call(Api::OBJECT[method], fields, timeout, **options)
      end

      def write(method, fields, timeout)
        @transport.write(Api::OBJECT[method], { options: @options, **@place, **fields }, timeout,
                         attempt_timeout: @transport.carrying_attempt(timeout))
      end
    end
  end
end
