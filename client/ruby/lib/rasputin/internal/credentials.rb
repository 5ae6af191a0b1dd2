# frozen_string_literal: true

# This file reads certificates and tokens, and reads them again when they change [L-10].

module Rasputin
  module Internal
    # The files of one client. It is thread-safe, and touches nothing of gRPC.
    class Credentials
      # What the files held at one time. The tls is nil or the arguments of ChannelCredentials. The
      # principal stands for the user as whom a node sees the caller.
      Identity = Struct.new(:tls, :metadata, :principal) do
        def inspect = "#<Identity>"
        alias_method :to_s, :inspect
      end
      READ_EVERY = 1

      # The tag may be nil. It travels with the token [L-47].
      def initialize(certs_dir, token_file, tag)
        if token_file && !certs_dir
          Arguments.refuse("token_file needs certs_dir, because a token is only sent over TLS")
        end
        Arguments.refuse("certs_dir must not be empty; pass nil for no TLS") if certs_dir == ""
        require "openssl" if certs_dir
        @certs_dir = certs_dir && File.expand_path(certs_dir)
        @token_file = token_file && File.expand_path(token_file)
        @lock = Mutex.new
        @texts = nil
        @headers = { "rasputin-tag" => tag }.compact.freeze
        @identity = Identity.new(nil, @headers, :anonymous).freeze
        load if certs_dir
      end

      def current
        @certs_dir && Clock.now - @read_at >= READ_EVERY ? reload : @identity
      end

      # Files that cannot be used, perhaps because they are being replaced, change nothing.
      def reload
        @lock.synchronize { load } if @certs_dir
        @identity
      rescue InvalidArgumentError
        @identity
      end

      def inspect = "#<#{self.class.name}>"

      private

      def path(name) = File.join(@certs_dir, name)

      def load
        @read_at = Clock.now
        own = !@token_file || File.exist?(path("tls.crt")) || File.exist?(path("tls.key"))
        tls = (own ? %w[ca.crt tls.key tls.crt] : %w[ca.crt]).map { |name| read(path(name)) }
        token = @token_file && token_of(read(@token_file))
        return if @texts == [tls, token]

        user = check(*tls)
        metadata = token ? @headers.merge("authorization" => "Bearer #{token}") : @headers
        @identity = Identity.new(tls.freeze, metadata.freeze, token || user).freeze
        @texts = [tls, token]
      end

      def read(file)
        File.binread(file)
      rescue SystemCallError => e
        Arguments.refuse("#{file} cannot be read: #{e.class.new.message}")
      end

      def token_of(text)
        token = text.sub(/\A\s*\xEF\xBB\xBF/n, "").strip
        return token if token.match?(/\A[!-~]+\z/)

        Arguments.refuse("#{@token_file} must hold one token and nothing else")
      end

      # Returns the names of the client's certificate, which a renewal keeps.
      def check(authority, key = nil, chain = nil)
        parse("ca.crt", authority) { OpenSSL::X509::Certificate.new(authority) }
        return unless chain

        certificate = parse("tls.crt", chain) { OpenSSL::X509::Certificate.new(chain) }
        secret = parse("tls.key", key) { OpenSSL::PKey.read(key, "") }
        unless secret.public_to_der == certificate.public_key.public_to_der
          Arguments.refuse("#{path("tls.key")} is not the key of #{path("tls.crt")}")
        end
        names = Certificates.uris(certificate)
        names.empty? ? [certificate.subject.to_s] : names
      end

      def parse(name, text)
        text.include?("-----BEGIN") ? yield : Arguments.refuse("#{path(name)} is not a PEM file")
      rescue OpenSSL::OpenSSLError => e
        Arguments.refuse("#{path(name)} cannot be used: #{e.message}")
      end
    end
  end
end
