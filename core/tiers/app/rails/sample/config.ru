# The sample application: shows who answered, for whom, and that the database keeps what it is given.
#
#     GET  /              this server, the client as the load balancer saw it, and a row written and read back
#     POST /rows/TOKEN    writes a row (PUT as well); once more is harmless
#     GET  /rows/TOKEN    reads it, through whichever server; 404 when there is none
#     GET  /healthz       200 while this server works
#
# /healthz leaves the database out on purpose: a load balancer that asks it would take every application server away at once when
# the database stutters.

require "action_controller/railtie"

POSTGRESQL = ENV["DATABASE_ENGINE"] == "postgresql"
require POSTGRESQL ? "pg" : "mysql2"
DatabaseError = POSTGRESQL ? PG::Error : Mysql2::Error

class Sample < Rails::Application
  config.eager_load = true
  config.consider_all_requests_local = false
  config.secret_key_base = "nothing is signed"
  config.hosts.clear
  config.logger = ActiveSupport::Logger.new($stdout, level: :warn)
end

# A row a token, in whichever database answers. What it does is tried three times, so it must bear a repetition.
class Rows
  def self.open
    attempts, missing = 0, false
    begin
      database = connect
      rows = new(database)
      rows.create if missing
      yield rows
    rescue DatabaseError => error
      database&.close
      database = nil
      raise if (attempts += 1) == 3
      missing = POSTGRESQL ? error.is_a?(PG::UndefinedTable) : error.error_number == 1146
      retry
    ensure
      database&.close
    end
  end

  def self.connect
    host, port, name, user = %w[HOST PORT NAME USER].map { |each| ENV.fetch("DATABASE_#{each}") }
    password = ENV.fetch("DATABASE_PASSWORD") { File.read(ENV.fetch("DATABASE_PASSWORD_FILE")).strip }
    common = { host: host, port: port.to_i, password: password, connect_timeout: 2 }
    common.update(sslmode: "verify-full", sslrootcert: ENV["DATABASE_CA_FILE"]) if POSTGRESQL && ENV.key?("DATABASE_CA_FILE")
    return PG.connect(**common, dbname: name, user: user, tcp_user_timeout: 4000) if POSTGRESQL
    common.update(sslca: ENV["DATABASE_CA_FILE"], sslverify: true, ssl_mode: :verify_identity) if ENV.key?("DATABASE_CA_FILE")
    # A read sees every write that was confirmed before, through whichever node (Galera: causality check).
    Mysql2::Client.new(**common, database: name, username: user, read_timeout: 4, write_timeout: 4, init_command: "SET SESSION wsrep_sync_wait = 1")
  end

  def initialize(database)
    @database = database
  end

  def create
    ascii, index, charset =
      POSTGRESQL ? ["", "UNIQUE (written, token)", ""] : ["CHARACTER SET ascii COLLATE ascii_bin", "KEY (written)", "CHARACTER SET utf8mb4"]
    ask(<<~SQL)
      CREATE TABLE IF NOT EXISTS ha_cluster_rows (
        token VARCHAR(64) #{ascii} PRIMARY KEY,
        server VARCHAR(255) NOT NULL,
        datacenter VARCHAR(255) NOT NULL,
        written TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3),
        #{index}
      ) #{charset}
    SQL
  end

  def write(token)
    forget_old_rows
    again = POSTGRESQL ? "ON CONFLICT (token) DO UPDATE SET server = EXCLUDED.server, datacenter = EXCLUDED.datacenter" :
      "ON DUPLICATE KEY UPDATE server = VALUES(server), datacenter = VALUES(datacenter)"
    ask("INSERT INTO ha_cluster_rows (token, server, datacenter) VALUES (?, ?, ?) #{again}", token, ENV.fetch("SERVER_NAME"), ENV.fetch("DATACENTER"))
  end

  def read(token)
    host = POSTGRESQL ? "host(inet_server_addr())" : "@@hostname"
    row = ask("SELECT token, server, datacenter, REPLACE(CONCAT(written), ' ', 'T') AS written, #{host} AS host FROM ha_cluster_rows WHERE token = ?", token).first
    row && {
      token: row["token"], writtenBy: { server: row["server"], datacenter: row["datacenter"] },
      writtenAt: row["written"], database: row["host"]
    }
  end

  # Anybody may write, and shall not fill the disks: now and then rows go that are not among the newest 100,000.
  def forget_old_rows
    return unless rand < 0.01
    old = ask("SELECT token FROM ha_cluster_rows ORDER BY written DESC LIMIT 1000 OFFSET 100000").map { |row| row["token"] }
    ask("DELETE FROM ha_cluster_rows WHERE token IN (#{(["?"] * old.size).join(", ")})", *old) if old.any?
  end

  def ask(statement, *values)
    return @database.prepare(statement).execute(*values) unless POSTGRESQL
    @database.exec_params(statement.gsub("?").with_index { |_, index| "$#{index + 1}" }, values)
  end
end

class SampleController < ActionController::API
  SERVER = { server: ENV.fetch("SERVER_NAME"), datacenter: ENV.fetch("DATACENTER") }.freeze
  TOKEN = /\A[A-Za-z0-9._-]{1,64}\z/

  before_action { response.headers["Cache-Control"] = "no-store" }

  # The client learns that the database is away, the journal learns why.
  rescue_from DatabaseError do |error|
    logger.warn("database: #{error.message}")
    render json: { **SERVER, error: "the database does not answer; try again in a few seconds" }, status: 503
  end

  def healthz
    render json: SERVER
  end

  def visit
    token = "visit-#{SecureRandom.uuid}"
    row = Rows.open do |rows|
      rows.write(token)
      rows.read(token)
    end
    client = %w[X-Real-IP X-Forwarded-For X-Forwarded-Proto].map { |name| request.headers[name] }
    render json: {
      **SERVER, client: %i[realIp forwardedFor forwardedProto].zip(client).to_h,
      database: { server: row[:database], written: token, read: row[:token] }
    }
  end

  def row
    token = params[:token]
    return render json: { error: "a token has 1 to 64 letters, digits, dots, dashes or underscores" }, status: 400 unless token.match?(TOKEN)
    found = Rows.open do |rows|
      rows.write(token) unless request.get?
      rows.read(token)
    end
    return render json: { error: "no such row", token: token }, status: 404 if found.nil?
    render json: { **SERVER, row: found }, status: request.get? ? 200 : 201
  end
end

Sample.initialize!
Sample.routes.draw do
  root "sample#visit"
  get "healthz" => "sample#healthz"
  match "rows/:token" => "sample#row", via: %i[get post put], constraints: { token: %r{[^/]+} }, format: false
end

run Sample
