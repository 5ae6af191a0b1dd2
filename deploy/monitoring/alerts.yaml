# Alerts for Prometheus. docs/operate/monitoring.md explains them. tests/system/monitoring tests each.
#
# A job is one cluster, and its name must contain "rasputin". A node with several stores has each
# series once for each store_number, and still gives one alert.
groups:
  # The nodes have waited for ten seconds. Their own gauge is one scrape ahead of the problem.
  - name: rasputin-clients
    interval: 5s
    rules:
      - alert: RasputinClientsSuffer
        expr: max by (job) (rasputin_problem{id="clients-suffer"} or rasputin_client_trouble) > 0
        labels: {id: clients-suffer, severity: critical}
        annotations:
          summary: Calls to {{ $labels.job }} keep failing, being refused or waiting.
          description: >-
            Run `rasputin doctor` to see the errors and their remedies.
            {{- range printf "topk(5, rasputin_client_trouble{job=%q} > 0)" $labels.job | query }}
            At {{ .Labels.instance }}: {{ .Labels.reason }}
            {{- with .Labels.collection }}, collection {{ . }}{{ end }}
            {{- with .Labels.store }}, led by store {{ . }}{{ end }}
            {{- with .Labels.flag }}, see {{ . }}{{ end }}.
            {{- end }}
          runbook: docs/operate/troubleshooting.md#clients-suffer

  # All nodes report the same problems, so each rule gives one alert for the cluster. Where a node
  # also has a gauge of its own, the rule reads both, so that it does not depend on the search for
  # problems alone.
  - name: rasputin-problems
    rules:
      - alert: RasputinRangeWithoutLeader
        expr: max by (job) (rasputin_problem{id="range-without-leader"}) > 0
        for: 1m
        labels: {id: range-without-leader, severity: critical}
        annotations:
          summary: A range of {{ $labels.job }} has no leader, so its calls fail.
          description: >-
            Run `rasputin doctor` to see the ranges, and start the nodes that hold their replicas.
          runbook: docs/operate/troubleshooting.md#range-without-leader

      - alert: RasputinDiskFull
        expr: max by (job) (rasputin_problem{id="disk-full"} or rasputin_disk_full) > 0
        for: 1m
        labels: {id: disk-full, severity: critical}
        annotations:
          summary: A disk of {{ $labels.job }} is full, so writes are refused.
          description: >-
            Run `rasputin doctor` to see the store. Move its leaderships away with `rasputin store
            drain STORE`, then free space or enlarge the disk. Never delete files in the storage
            directory.
          runbook: docs/operate/troubleshooting.md#disk-full

      - alert: RasputinDiskStalled
        expr: max by (job) (rasputin_problem{id="disk-stalled"} or rasputin_disk_stalled) > 0
        for: 1m
        labels: {id: disk-stalled, severity: critical}
        annotations:
          summary: A disk of {{ $labels.job }} does not complete writes.
          description: >-
            Run `rasputin doctor` to see the store, and check its disk. If stalls recur, remove the
            node.
          runbook: docs/operate/troubleshooting.md#disk-stalled

      - alert: RasputinShardHung
        expr: max by (job) (rasputin_problem{id="shard-hung"} or rasputin_shard_hung) > 0
        for: 1m
        labels: {id: shard-hung, severity: critical}
        annotations:
          summary: The event loop of a node of {{ $labels.job }} is stuck.
          description: >-
            Run `rasputin doctor` to see the store, and check its disk. If the disk works, restart
            the node.
          runbook: docs/operate/troubleshooting.md#shard-hung

      - alert: RasputinReplicaDamaged
        expr: max by (job) (rasputin_problem{id="replica-damaged"} or rasputin_store_damaged) > 0
        for: 1m
        labels: {id: replica-damaged, severity: critical}
        annotations:
          summary: A store of {{ $labels.job }} has damaged data that is not repaired yet.
          description: >-
            Run `rasputin doctor` to see the store and the damage. Start the nodes that are down, so
            that it can copy their data, and check its disk. Write lost values anew.
          runbook: docs/operate/troubleshooting.md#replica-damaged

      - alert: RasputinReplicaHalted
        expr: max by (job) (rasputin_problem{id="replica-halted"}) > 0
        for: 1m
        labels: {id: replica-halted, severity: critical}
        annotations:
          summary: A replica of {{ $labels.job }} has halted and is not replaced yet.
          description: >-
            Run `rasputin doctor` to see the range and the reason. If all its replicas have halted,
            its keys are unavailable until you act.
          runbook: docs/operate/troubleshooting.md#replica-halted

      - alert: RasputinCollectionDamaged
        expr: max by (job) (rasputin_problem{id="collection-damaged"}) > 0
        for: 1m
        labels: {id: collection-damaged, severity: critical}
        annotations:
          summary: A collection of {{ $labels.job }} has lost data, and is closed to clients.
          description: >-
            Run `rasputin doctor` to see the collection. Restore the lost data, or accept its loss.
          runbook: docs/operate/troubleshooting.md#collection-damaged

      - alert: RasputinSplitBrain
        expr: max by (job) (rasputin_problem{id="split-brain"}) > 0
        for: 1m
        labels: {id: split-brain, severity: critical}
        annotations:
          summary: Some keys of {{ $labels.job }} are served twice after a recovery.
          description: Run `rasputin doctor` to see both sides, and stop one of them.
          runbook: docs/operate/troubleshooting.md#split-brain

      - alert: RasputinReplicasDiffer
        expr: max by (job) (rasputin_problem{id="replicas-differ"}) > 0
        for: 1m
        labels: {id: replicas-differ, severity: critical}
        annotations:
          summary: The replicas of a range of {{ $labels.job }} differ without a majority.
          description: >-
            Run `rasputin doctor` to see the range. Start the nodes that are down, or choose the
            right replica.
          runbook: docs/operate/troubleshooting.md#replicas-differ

      # The wait covers the reboot of a machine.
      - alert: RasputinStoreSilent
        expr: max by (job) (rasputin_problem{id="store-silent"}) > 0
        for: 10m
        labels: {id: store-silent, severity: critical}
        annotations:
          summary: A store of {{ $labels.job }} does not answer.
          description: >-
            Run `rasputin doctor` to see the store. Start its node or mend its network. If it is
            lost for good, follow "Replacing a dead node" in docs/operate/disasters.md.
          runbook: docs/operate/troubleshooting.md#store-silent

      # The cluster begins to repair after five minutes, and needs time to copy.
      - alert: RasputinRangeShortOfReplicas
        expr: max by (job) (rasputin_problem{id="range-short-of-replicas"}) > 0
        for: 30m
        labels: {id: range-short-of-replicas, severity: warning}
        annotations:
          summary: A range of {{ $labels.job }} has too few working replicas.
          description: >-
            Run `rasputin doctor` to see the ranges, and `rasputin plan` to see why they are not
            repaired. Start the nodes that are down, or add one.
          runbook: docs/operate/troubleshooting.md#range-short-of-replicas

      - alert: RasputinRangeBadlySpread
        expr: max by (job) (rasputin_problem{id="range-badly-spread"}) > 0
        for: 30m
        labels: {id: range-badly-spread, severity: warning}
        annotations:
          summary: A range of {{ $labels.job }} depends on one failure domain.
          description: >-
            Run `rasputin doctor` to see the ranges, and `rasputin plan` to see why they stay.
          runbook: docs/operate/troubleshooting.md#range-badly-spread

      - alert: RasputinRequirementUnmet
        expr: max by (job) (rasputin_problem{id="requirement-unmet"}) > 0
        for: 30m
        labels: {id: requirement-unmet, severity: warning}
        annotations:
          summary: A collection of {{ $labels.job }} lacks stores with the labels that it requires.
          description: >-
            Run `rasputin doctor` to see the labels. Add nodes that have them, or change them.
          runbook: docs/operate/troubleshooting.md#requirement-unmet

      - alert: RasputinPreferenceUnmet
        expr: max by (job) (rasputin_problem{id="preference-unmet"}) > 0
        for: 30m
        labels: {id: preference-unmet, severity: warning}
        annotations:
          summary: A collection of {{ $labels.job }} is led outside the stores that it prefers.
          description: >-
            Run `rasputin doctor` to see the labels. Start nodes that have them, or change them.
          runbook: docs/operate/troubleshooting.md#preference-unmet

      - alert: RasputinDiskNearlyFull
        expr: max by (job) (rasputin_problem{id="disk-nearly-full"}) > 0
        for: 15m
        labels: {id: disk-nearly-full, severity: warning}
        annotations:
          summary: A disk of {{ $labels.job }} is nearly full.
          description: >-
            Run `rasputin doctor` to see the store. Enlarge its disk, add a node, or delete data.
          runbook: docs/operate/troubleshooting.md#disk-nearly-full

      - alert: RasputinStoreQuarantined
        expr: |
          max by (job) (rasputin_problem{id="store-quarantined"} or rasputin_quarantined_stores) > 0
        for: 15m
        labels: {id: store-quarantined, severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} has replaced a damaged store.
          description: >-
            Run `rasputin doctor` to see the node and its folder `quarantined-*`. Check that disk,
            and delete the folder when the cluster is healthy.
          runbook: docs/operate/troubleshooting.md#store-quarantined

      - alert: RasputinReplicaReplaced
        expr: max by (job) (rasputin_problem{id="replica-replaced"}) > 0
        for: 15m
        labels: {id: replica-replaced, severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} had to halt a replica.
          description: >-
            Run `rasputin doctor` to see the node and its files in `evidence`. Check the memory and
            the disk of that machine, and then move or delete the files.
          runbook: docs/operate/troubleshooting.md#replica-replaced

      - alert: RasputinStoreSick
        expr: max by (job) (rasputin_problem{id="store-sick"}) > 0
        for: 5m
        labels: {id: store-sick, severity: warning}
        annotations:
          summary: A store of {{ $labels.job }} is much slower than its peers.
          description: >-
            It has handed its leaderships over. Run `rasputin doctor` to see whether its disk, its
            network or its processor is to blame.
          runbook: docs/operate/troubleshooting.md#store-sick

      - alert: RasputinCompactionsBehind
        expr: max by (job) (rasputin_problem{id="compactions-behind"}) > 0
        for: 5m
        labels: {id: compactions-behind, severity: warning}
        annotations:
          summary: Compactions in {{ $labels.job }} are behind, so writes are slowed down.
          description: >-
            Run `rasputin doctor` to see the store. Write less, add nodes, or give it a faster disk
            or more cores.
          runbook: docs/operate/troubleshooting.md#compactions-behind

      - alert: RasputinAsyncWritesLost
        expr: max by (job) (rasputin_problem{id="async-writes-lost"}) > 0
        for: 1m
        labels: {id: async-writes-lost, severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} has lost writes that it had answered early.
          description: Run `rasputin doctor` to see the node, and write the data again if you can.
          runbook: docs/operate/troubleshooting.md#async-writes-lost

      - alert: RasputinMessagesDamaged
        expr: max by (job) (rasputin_problem{id="messages-damaged"}) > 0
        for: 5m
        labels: {id: messages-damaged, severity: warning}
        annotations:
          summary: Messages between the nodes of {{ $labels.job }} arrive damaged.
          description: >-
            Run `rasputin doctor` to see the two nodes. Check the network between them, and their
            memory.
          runbook: docs/operate/troubleshooting.md#messages-damaged

      # Flags differ while a rolling restart changes them.
      - alert: RasputinFlagsDiffer
        expr: max by (job) (rasputin_problem{id="flags-differ"}) > 0
        for: 1h
        labels: {id: flags-differ, severity: warning}
        annotations:
          summary: The nodes of {{ $labels.job }} differ in flags that must agree.
          description: Run `rasputin doctor` to see the flags, and give all nodes the same values.
          runbook: docs/operate/troubleshooting.md#flags-differ

      - alert: RasputinClockUnconfirmed
        expr: max by (job) (rasputin_problem{id="clock-unconfirmed"}) > 0
        for: 1m
        labels: {id: clock-unconfirmed, severity: critical}
        annotations:
          summary: A clock of {{ $labels.job }} has jumped, and its node keeps the former time.
          description: Run `rasputin doctor` to see the store. Set its clock, or confirm it.
          runbook: docs/operate/troubleshooting.md#clock-unconfirmed

      - alert: RasputinRangeInTheFuture
        expr: max by (job) (rasputin_problem{id="range-in-the-future"}) > 0
        for: 1m
        labels: {id: range-in-the-future, severity: critical}
        annotations:
          summary: The versions of a range of {{ $labels.job }} lie in the future, so calls fail.
          description: Run `rasputin doctor` to see the ranges. Set all clocks, then take them back.
          runbook: docs/operate/troubleshooting.md#range-in-the-future

      - alert: RasputinClockDiffers
        expr: max by (job) (rasputin_problem{id="clock-differs"}) > 0
        for: 10m
        labels: {id: clock-differs, severity: warning}
        annotations:
          summary: The clocks of {{ $labels.job }} differ.
          description: Run `rasputin doctor` to see the store, and check NTP on its machine.
          runbook: docs/operate/troubleshooting.md#clock-differs

      - alert: RasputinOpenToNetwork
        expr: max by (job) (rasputin_problem{id="open-to-network"}) > 0
        for: 15m
        labels: {id: open-to-network, severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} serves the network without TLS.
          description: >-
            Run `rasputin doctor` to see the store. Switch TLS on with --certs-dir, as
            docs/operate/security.md
            describes, or start the node with --tls=off if its network is trusted.
          runbook: docs/operate/troubleshooting.md#open-to-network

      - alert: RasputinTooFewFiles
        expr: max by (job) (rasputin_problem{id="too-few-files"}) > 0
        for: 15m
        labels: {id: too-few-files, severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} has too little room for connections.
          description: >-
            Run `rasputin doctor` to see the store. Raise its hard limit of open files (`ulimit
            -Hn`, or LimitNOFILE in systemd) or --connections-max, and restart it.
          runbook: docs/operate/troubleshooting.md#too-few-files

      - alert: RasputinCertificateExpires
        expr: |
          max by (job) (rasputin_problem{id="certificate-expires"} or rasputin_tls_expires_soon) > 0
        for: 15m
        labels: {id: certificate-expires, severity: warning}
        annotations:
          summary: A certificate of {{ $labels.job }} expires soon.
          description: >-
            Run `rasputin doctor` to see the file, and replace it. The node reads the new one
            without a restart.
          runbook: docs/operate/troubleshooting.md#certificate-expires

      - alert: RasputinTokenExpires
        expr: max by (job) (rasputin_problem{id="token-expires"}) > 0
        for: 1m
        labels: {id: token-expires, severity: warning}
        annotations:
          summary: Clients of {{ $labels.job }} use a token that expires soon or has expired.
          description: >-
            Run `rasputin doctor` to see the token and its user. Give the clients a new one, and
            revoke the old one.
          runbook: docs/operate/troubleshooting.md#token-expires

      - alert: RasputinBackupOverdue
        expr: max by (job) (rasputin_problem{id="backup-overdue"}) > 0
        for: 1m
        labels: {id: backup-overdue, severity: warning}
        annotations:
          summary: A backup of {{ $labels.job }} is overdue, so newer writes are not saved.
          description: >-
            Run `rasputin backups ls` to find it. Read the log of its command, and start that again
            if it has ended.
          runbook: docs/operate/troubleshooting.md#backup-overdue

      - alert: RasputinBackupFailing
        expr: max by (job) (rasputin_problem{id="backup-failing"}) > 0
        for: 15m
        labels: {id: backup-failing, severity: warning}
        annotations:
          summary: A backup of {{ $labels.job }} reports a problem.
          description: Run `rasputin doctor` to see the backup and its error, and remove the cause.
          runbook: docs/operate/troubleshooting.md#backup-failing

      # The wait leaves a day to check the restored data.
      - alert: RasputinCollectionSetAside
        expr: max by (job) (rasputin_problem{id="collection-set-aside"}) > 0
        for: 24h
        labels: {id: collection-set-aside, severity: warning}
        annotations:
          summary: A damaged collection of {{ $labels.job }} was replaced, and still takes space.
          description: Run `rasputin collection ls` to find it. Drop it if the new data is right.
          runbook: docs/operate/troubleshooting.md#collection-set-aside

      - alert: RasputinCreationStuck
        expr: max by (job) (rasputin_problem{id="creation-stuck"}) > 0
        for: 15m
        labels: {id: creation-stuck, severity: warning}
        annotations:
          summary: The creation of a collection of {{ $labels.job }} does not end.
          description: Run `rasputin collection ls` to find it. Start its stores, or drop it.
          runbook: docs/operate/troubleshooting.md#creation-stuck

      - alert: RasputinCollectionOverQuota
        expr: max by (job) (rasputin_problem{id="collection-over-quota"}) > 0
        for: 15m
        labels: {id: collection-over-quota, severity: warning}
        annotations:
          summary: A collection of {{ $labels.job }} is over its quota, and refuses new data.
          description: Run `rasputin collection ls` to find it. Delete data, or raise its quota.
          runbook: docs/operate/troubleshooting.md#collection-over-quota

      - alert: RasputinCollectionNearQuota
        expr: max by (job) (rasputin_problem{id="collection-near-quota"}) > 0
        for: 15m
        labels: {id: collection-near-quota, severity: warning}
        annotations:
          summary: A collection of {{ $labels.job }} uses more than 80% of its quota.
          description: Run `rasputin doctor` to find it. Delete data, or raise its quota.
          runbook: docs/operate/troubleshooting.md#collection-near-quota

      - alert: RasputinMetricAtSeriesLimit
        expr: max by (job) (rasputin_problem{id="metric-at-series-limit"}) > 0
        for: 5m
        labels: {id: metric-at-series-limit, severity: warning}
        annotations:
          summary: A metric of {{ $labels.job }} gets no new series.
          description: Run `rasputin doctor` to find the label with too many values.
          runbook: docs/operate/troubleshooting.md#metric-at-series-limit

      - alert: RasputinMetricManySeries
        expr: max by (job) (rasputin_problem{id="metric-many-series"}) > 0
        for: 15m
        labels: {id: metric-many-series, severity: warning}
        annotations:
          summary: A metric of {{ $labels.job }} has very many series.
          description: Run `rasputin doctor` to find the label with too many values.
          runbook: docs/operate/troubleshooting.md#metric-many-series

      - alert: RasputinSamplesSlow
        expr: max by (job) (rasputin_problem{id="samples-slow"}) > 0
        for: 15m
        labels: {id: samples-slow, severity: warning}
        annotations:
          summary: Samples of Prometheus cannot take the fast way into {{ $labels.job }}.
          description: Run `rasputin doctor` to find the collection and the cause.
          runbook: docs/operate/troubleshooting.md#samples-slow

      - alert: RasputinMetricsRefused
        expr: max by (job) (rasputin_problem{id="metrics-refused"}) > 0
        for: 15m
        labels: {id: metrics-refused, severity: warning}
        annotations:
          summary: Metrics that are sent to {{ $labels.job }} are refused.
          description: Run `rasputin doctor` to see sender, metric and reason.
          runbook: docs/operate/troubleshooting.md#metrics-refused

      - alert: RasputinMetricsDoubled
        expr: max by (job) (rasputin_problem{id="metrics-doubled"}) > 0
        for: 30m
        labels: {id: metrics-doubled, severity: warning}
        annotations:
          summary: Running totals that are sent to {{ $labels.job }} may count more than once.
          description: Run `rasputin doctor` to see sender, metric and the attribute that differs.
          runbook: docs/operate/troubleshooting.md#metrics-doubled

      - alert: RasputinLogGroupStuck
        expr: max by (job) (rasputin_problem{id="log-group-stuck"}) > 0
        for: 5m
        labels: {id: log-group-stuck, severity: warning}
        annotations:
          summary: A group of readers of {{ $labels.job }} has lost records, or cannot go on.
          description: Run `rasputin doctor` to find the group, the cause and the remedy.
          runbook: docs/operate/troubleshooting.md#log-group-stuck

      - alert: RasputinLogGroupBehind
        expr: max by (job) (rasputin_problem{id="log-group-behind"}) > 0
        for: 5m
        labels: {id: log-group-behind, severity: warning}
        annotations:
          summary: A group of readers of {{ $labels.job }} will soon lose unread records.
          description: Run `rasputin doctor` to find it. Add members, or raise the retention.
          runbook: docs/operate/troubleshooting.md#log-group-behind

      - alert: RasputinSubscriberBehind
        expr: max by (job) (rasputin_problem{id="subscriber-behind"}) > 0
        for: 1m
        labels: {id: subscriber-behind, severity: warning}
        annotations:
          summary: A named subscriber of {{ $labels.job }} has lost its history, or soon will.
          description: Run `rasputin doctor` to find it. Start it, remove it, or raise --history.
          runbook: docs/operate/troubleshooting.md#subscriber-behind

      - alert: RasputinLogStreamLopsided
        expr: max by (job) (rasputin_problem{id="log-stream-lopsided"}) > 0
        for: 15m
        labels: {id: log-stream-lopsided, severity: warning}
        annotations:
          summary: A stream of {{ $labels.job }} is trimmed while its other partitions are empty.
          description: Run `rasputin doctor` to find it. Spread its records, or raise the retention.
          runbook: docs/operate/troubleshooting.md#log-stream-lopsided

      - alert: RasputinEtcdNotCompacted
        expr: max by (job) (rasputin_problem{id="etcd-not-compacted"}) > 0
        for: 15m
        labels: {id: etcd-not-compacted, severity: warning}
        annotations:
          summary: Old values take over half of the quota of a keyspace of {{ $labels.job }}.
          description: Run `rasputin doctor` to find it. Compact it, or set its retention.
          runbook: docs/operate/troubleshooting.md#etcd-not-compacted

      - alert: RasputinEtcdPortClosed
        expr: max by (job) (rasputin_problem{id="etcd-port-closed"}) > 0
        for: 5m
        labels: {id: etcd-port-closed, severity: warning}
        annotations:
          summary: A node of {{ $labels.job }} cannot listen for a keyspace.
          description: Run `rasputin doctor` to see the node and the reason.
          runbook: docs/operate/troubleshooting.md#etcd-port-closed

      - alert: RasputinEtcdOpenElsewhere
        expr: max by (job) (rasputin_problem{id="etcd-open-elsewhere"}) > 0
        for: 15m
        labels: {id: etcd-open-elsewhere, severity: warning}
        annotations:
          summary: A keyspace of {{ $labels.job }} asks for credentials, but another port does not.
          description: Run `rasputin doctor` to find it. Secure the cluster with --certs-dir.
          runbook: docs/operate/troubleshooting.md#etcd-open-elsewhere

      # The nodes differ while they are restarted with the flag.
      - alert: RasputinEtcdTlsDiffers
        expr: max by (job) (rasputin_problem{id="etcd-tls-differs"}) > 0
        for: 1h
        labels: {id: etcd-tls-differs, severity: warning}
        annotations:
          summary: Only some nodes of {{ $labels.job }} give a keyspace its own TLS.
          description: Run `rasputin doctor` to see the node. Give all nodes the same --etcd-tls.
          runbook: docs/operate/troubleshooting.md#etcd-tls-differs

      # Operators pause placement for maintenance.
      - alert: RasputinPlacementPaused
        expr: max by (job) (rasputin_problem{id="placement-paused"}) > 0
        for: 4h
        labels: {id: placement-paused, severity: warning}
        annotations:
          summary: Placement in {{ $labels.job }} is paused, so nothing is repaired.
          description: Run `rasputin plan resume` when the maintenance is over.
          runbook: docs/operate/troubleshooting.md#placement-paused

      # Versions differ during a rolling upgrade, and while one node tries a release.
      - alert: RasputinVersionsDiffer
        expr: max by (job) (rasputin_problem{id="versions-differ"}) > 0
        for: 12h
        labels: {id: versions-differ, severity: warning}
        annotations:
          summary: The nodes of {{ $labels.job }} run different programs.
          description: >-
            Run `rasputin doctor` to see the versions. Upgrade the other nodes, or take the upgrade
            back.
          runbook: docs/operate/troubleshooting.md#versions-differ

      # An upgrade finishes by itself after 24 hours.
      - alert: RasputinUpgradeNotFinished
        expr: max by (job) (rasputin_problem{id="upgrade-not-finished"}) > 0
        for: 26h
        labels: {id: upgrade-not-finished, severity: warning}
        annotations:
          summary: The upgrade of {{ $labels.job }} is not finished.
          description: >-
            Run `rasputin cluster upgrade` to see why. When you no longer need the way back, run
            `rasputin cluster upgrade --finish`.
          runbook: docs/operate/troubleshooting.md#upgrade-not-finished

  - name: rasputin-nodes
    rules:
      # Targets may fail, vanish from service discovery, or never have been found.
      - alert: RasputinClusterUnreachable
        expr: |
          (
            group by (job) (last_over_time(up{job=~".*rasputin.*"}[1d]))
            unless on (job) up{job=~".*rasputin.*"} == 1
          )
          or absent_over_time(up{job=~".*rasputin.*"}[1d])
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Prometheus reaches no node of {{ or $labels.job "Rasputin" }}.
          description: >-
            No other alert can fire for this cluster. Run `rasputin doctor`. If the cluster answers,
            check the targets of Prometheus and the way to the nodes' HTTP port.
          runbook: docs/operate/monitoring.md#scraping

      - alert: RasputinNodeUnreachable
        expr: up{job=~".*rasputin.*"} == 0 and on (job) up == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Prometheus does not reach {{ $labels.instance }} of {{ $labels.job }}.
          description: >-
            Run `rasputin doctor`. If it names a silent store, start that node. Otherwise check the
            way from Prometheus to the node's HTTP port.
          runbook: docs/operate/monitoring.md#scraping

      # The node itself answers, so the wait need not cover a reboot.
      - alert: RasputinStoreDown
        expr: rasputin_store_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Store number {{ $labels.store_number }} of {{ $labels.instance }} of {{ $labels.job }}
            is down.
          description: >-
            The node runs, and restarts the store in vain. Read the node's log, and check the disk
            of that store.
          runbook: docs/operate/troubleshooting.md#store-silent

      # Each short life of such a node starts the wait of the other alerts anew.
      - alert: RasputinNodeKeepsRestarting
        expr: |
          max without (store_number) (
            changes(process_start_time_seconds{job=~".*rasputin.*"}[30m])
          ) >= 5
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.job }} has restarted five times in half an hour.
          description: >-
            Read the end of its log before each start, and check whether the kernel kills it for
            lack of memory.
          runbook: docs/operate/troubleshooting.md#a-node-does-not-start

      - alert: RasputinTlsFolderRefused
        expr: max without (store_number) (rasputin_tls_folder_refused) > 0
        for: 15m
        labels: {id: tls-folder-refused, severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.job }} refuses its new certificates.
          description: >-
            The node goes on with the old ones, but a restart would fail. Run `rasputin certs show
            FOLDER` on its --certs-dir, and mend the files.
          runbook: docs/operate/troubleshooting.md#tls-folder-refused

      - alert: RasputinAccessLogFailing
        expr: max without (store_number) (rasputin_access_log_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.job }} cannot write its access log.
          description: >-
            Free space on its disk, or mend the rights of access.log. The node keeps 2 MiB of lines
            in memory meanwhile.
          runbook: docs/operate/security.md#audit-log

      # A backup that never starts cannot report a problem. A nightly one has its time in the wait.
      - alert: RasputinBackupMissing
        expr: |
          group by (job) (up{job=~".*rasputin.*"} == 1)
          unless group by (job) (rasputin_backup_last_mark_seconds)
        for: 30h
        labels: {severity: warning}
        annotations:
          summary: No backup has reported to {{ $labels.job }}, so its data may not be saved.
          description: >-
            Start a backup. In Kubernetes, `kubectl describe pod -l
            app.kubernetes.io/component=backup` and `kubectl get pvc` show why none starts. Remove
            this rule if the cluster needs no backup.
          runbook: docs/operate/monitoring.md#backups

  # These alerts report events, and end an hour after the last one. increase() alone misses a series
  # that is not 0 when Prometheus first sees it, so each rule has a second condition for that case.
  - name: rasputin-losses
    rules:
      - alert: RasputinDataUnreadable
        expr: |
          group by (job) (
            increase(rasputin_requests_total{code="15"}[1h]) > 0
            or (
              rasputin_requests_total{code="15"} > 0
              unless last_over_time(rasputin_requests_total{code="15"}[1h] offset 1h)
            )
          )
        labels: {severity: critical}
        annotations:
          summary: A call to {{ $labels.job }} has failed with DATA_LOSS.
          description: >-
            Run `rasputin doctor`, and read the logs of the nodes to find the damaged replica or
            value.
          runbook: docs/operate/troubleshooting.md#replica-damaged

      # This counter and the next survive restarts. A store counts its loss when it is back, so the
      # rule compares with the last value before the outage.
      - alert: RasputinEarlyWritesLost
        expr: |
          max without (store_number) (
            increase(rasputin_async_lost_total[1h]) > 0
            or rasputin_async_lost_total >
              last_over_time(rasputin_async_lost_total[7d] offset 1h)
          )
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.job }} has lost writes that it had answered early.
          description: >-
            Search its log for `async-lost` to see the range and the versions, and write the data
            again if you can.
          runbook: docs/guide/async.md

      - alert: RasputinEarlyWritesUnknown
        expr: |
          max without (store_number) (
            increase(rasputin_async_unknown_total[1h]) > 0
            or rasputin_async_unknown_total >
              last_over_time(rasputin_async_unknown_total[7d] offset 1h)
          )
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} of {{ $labels.job }} may have lost writes that it had answered
            early.
          description: >-
            The store left their range before it learned their fate. Check the data that was written
            shortly before it lost the leadership.
          runbook: docs/guide/async.md

      - alert: RasputinAccessLogLostLines
        expr: |
          group by (job, instance) (
            increase(rasputin_access_log_lost_lines_total[1h]) > 0
            or (
              rasputin_access_log_lost_lines_total > 0
              unless last_over_time(rasputin_access_log_lost_lines_total[1h] offset 1h)
            )
          )
        labels: {severity: warning}
        annotations:
          summary: The access log of {{ $labels.instance }} of {{ $labels.job }} has a gap.
          description: >-
            Free space on its disk, or mend the rights of access.log. The lost lines cannot be
            recovered.
          runbook: docs/operate/security.md#audit-log

  # A burst leaves the window of five minutes before the wait of ten is over.
  - name: rasputin-calls
    rules:
      # The codes are UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS. Calls that
      # wait for news end with such codes in normal operation, and do not count. Neither do the
      # calls of operators and probes. The operations in a pipeline count under their own methods.
      - alert: RasputinCallsFail
        expr: |
          sum by (job) (increase(rasputin_requests_total{
            code=~"2|4|13|14|15",
            method!~"(ClusterService|Health)/.*|.*/(Subscribe|Watch|Read|FollowRanges|Pipeline)",
            method!~"Lease/LeaseKeepAlive|Lock/Lock|Election/(Campaign|Observe)|.*/(Acquire|Poll|AwaitTurn)"
          }[5m])) > 5 > 0.05 * sum by (job) (increase(rasputin_requests_total{
            method!~"(ClusterService|Health)/.*|.*/(Subscribe|Watch|Read|FollowRanges|Pipeline)",
            method!~"Lease/LeaseKeepAlive|Lock/Lock|Election/(Campaign|Observe)|.*/(Acquire|Poll|AwaitTurn)"
          }[5m]))
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: More than 5% of the calls to {{ $labels.job }} fail.
          description: >-
            Run `rasputin doctor`. The dashboard shows the codes and the nodes. If the code is 4,
            also check whether the clients' deadlines are too short.
          runbook: docs/operate/troubleshooting.md#calls-fail-or-are-slow

      # Only calls that should be short count. Each method is judged alone, so that many fast reads
      # do not hide slow writes.
      - alert: RasputinCallsSlow
        expr: |
          group by (job) (
          histogram_quantile(0.99, sum by (job, method, le) (rate(rasputin_request_seconds_bucket{
          method=~"K.*/(Get|Set|Cas|Delete|Batch|Put|Txn)|.*/(Commit|KeepAlive|Append|Stat|Record|Write|Export)"
          }[5m]))) > 0.5
          and sum by (job, method) (increase(rasputin_request_seconds_count[5m])) >= 100
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than 1% of some short calls to {{ $labels.job }} take half a second.
          description: >-
            The dashboard shows the method. Run `rasputin doctor`, and `rasputin top` to find a busy
            range. Check the disks and the processors of the nodes.
          runbook: docs/operate/troubleshooting.md#calls-fail-or-are-slow

      - alert: RasputinOverloaded
        expr: |
          group by (job) (
            rate(rasputin_refused_total[5m]) > 0.1
            or rate(rasputin_connections_refused_total[5m]) > 0.1
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cluster {{ $labels.job }} keeps refusing requests or connections.
          description: >-
            The dashboard and the clients' errors name the limit. Run `rasputin top` to find the
            busy range. Slow the client down, raise the limit, or add a node.
          runbook: docs/operate/troubleshooting.md#overload
