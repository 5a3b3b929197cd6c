# expect: backup.host | has a colon, but databases speak IPv4 alone
# expect: backup.user | can't be the name of a user
# expect: backup.hostKey | is no public host key
# expect: backup.path | has something else than letters
# expect: backup.password | is not one line of 20 characters or more
# expect: backup.privateKey | can't be read as a private key
# expect: backup.everyHours | 5 does not divide a day
# expect: backup.keepDays | means nothing with `appendOnly`
# expect: backup.logDays | -1 is not
config:
  ha-cluster:backup:
    host: "2001:db8::9"
    user: Acme BV
    hostKey: SHA256:abc
    path: /srv/a;b
    password: nineteen characters
    privateKey: none
    everyHours: 5
    appendOnly: true
    keepDays: 7
    logDays: -1
