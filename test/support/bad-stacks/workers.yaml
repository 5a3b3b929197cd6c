# expect: appServers.app.workers.beat.command | missing
# expect: appServers.app.workers.clock.singelton | singleton
# expect: appServers.app.workers.mail.singleton | yes/no
config:
  ha-cluster:appServers:
    app:
      runtime: python
      release: ./app
      workers:
        beat: { singleton: true }
        clock: { command: bin/clock, singelton: true }
        mail: { command: bin/mail, singleton: once }
