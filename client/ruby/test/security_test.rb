# frozen_string_literal: true

# Checks the parts of [L-10] that need a node with a wrong certificate, or one that hangs.

require "openssl"
require "tmpdir"
require_relative "node_case"

module Rasputin
  # Each node has a certificate that it has signed itself.
  class SecurityTest < NodeCase
    def setup = @folder = Dir.mktmpdir

    def teardown
      [@client, @observer].compact.each(&:close)
      FileUtils.remove_entry(@folder)
    end

    def test_a_user_cannot_pose_as_a_node
      connect("spiffe://test/user/web")
      error = assert_raises(UnavailableError) { @client.get("k") }
      assert_includes error.message, "spiffe://CLUSTER/node"
    end

    def test_a_write_of_unknown_outcome_is_not_repeated_with_another_token
      connect("spiffe://test/node")
      write = hanging { @client.set("hang", "v") }
      File.write(path("token"), "second")
      assert_raises(OutcomeUnknownError) { write.join }
      assert_equal 0, count("token/Bearer second")
      assert_grows("token/Bearer second") { @client.get("k") }
    end

    def test_no_token_is_shown
      connect("spiffe://test/node")
      refute_includes [@client, @client.scan, @client.log("l"), @client.pipeline].inspect, "first"
    end

    private

    def path(name) = File.join(@folder, name)

    def connect(holder)
      key = OpenSSL::PKey::EC.generate("prime256v1")
      { "node.key" => key.to_pem, "ca.crt" => certificate(key, holder).to_pem, "token" => "first",
        "observer" => "observer" }.each { |name, text| File.write(path(name), text) }
      node = NodeCase.start_node(path("node.key"), path("ca.crt"))
      @client, @observer = %w[token observer].map do |name|
        Client.new(node, certs_dir: @folder, token_file: path(name), attempt_timeout: 3)
      end
    end

    def certificate(key, holder)
      OpenSSL::X509::Certificate.new.tap do |made|
        made.version = 2
        made.subject = made.issuer = OpenSSL::X509::Name.parse("/CN=test")
        made.public_key = key
        made.not_before = Time.now - 60
        made.not_after = Time.now + 3600
        names = "IP:127.0.0.1,URI:#{holder}"
        made.add_extension(OpenSSL::X509::ExtensionFactory.new.create_ext("subjectAltName", names))
        made.sign(key, "SHA256")
      end
    end
  end
end
