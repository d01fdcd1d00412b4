# For promtool test rules. Time begins at 0. The source "good" has no problem, and two workers report "bad".
rule_files: [rules.yaml]
evaluation_interval: 5m
tests:
  - interval: 5m
    input_series:
      - {series: 'ichor_sources_readable{instance="a"}', values: 0x20}
      - {series: 'ichor_sources_readable{instance="b"}', values: 1x10 0x9}
      - {series: 'ichor_source_problem{source="good",problem="waves"}', values: 0x20}
      - {series: 'ichor_source_problem{source="bad",problem="waves",instance="a"}', values: 1x20}
      - {series: 'ichor_source_problem{source="bad",problem="waves",instance="b"}', values: 1x20}
      - {series: 'ichor_source_clusters{source="good",wave="prod",state="held"}', values: 180x20}
      - {series: 'ichor_source_clusters{source="bad",wave="prod",state="invalid"}', values: 2x20}
      - {series: 'ichor_fleet_halt_timestamp_seconds{source="good",cause="failure"}', values: 0x2100}
      - {series: 'ichor_fleet_halt_timestamp_seconds{source="good",cause="operator"}', values: 0x2100}
      - {series: 'ichor_fleet_halt_timestamp_seconds{source="bad",cause="failure"}', values: 0 300 300 0x20}
      - {series: 'ichor_fleet_halt_timestamp_seconds{source="bad",cause="operator"}', values: 0x2 900x400}
      - {series: 'ichor_fleet_wave_state{source="good",wave="prod",state="waiting"}', values: 1x20}
      - {series: 'ichor_fleet_wave_state{source="bad",wave="prod",state="approval"}', values: 1x20}
      - {series: 'ichor_fleet_wave_held_timestamp_seconds{source="good",wave="prod"}', values: 0x2100}
      - {series: 'ichor_fleet_wave_held_timestamp_seconds{source="bad",wave="prod"}', values: 0 300x2100}
    alert_rule_test:
      - {alertname: IchorSourcesUnknown, eval_time: 30m}
      - {alertname: IchorSourcesUnknown, eval_time: 80m, exp_alerts: [{exp_labels: {}}]}
      - {alertname: IchorSourceNotSyncing, eval_time: 10m}
      - {alertname: IchorSourceNotSyncing, eval_time: 20m, exp_alerts: [{exp_labels: {source: bad, problem: waves}}]}
      - {alertname: IchorClustersNotSynced, eval_time: 35m, exp_alerts: [{exp_labels: {source: bad, wave: prod, state: invalid}}]}
      - {alertname: IchorFleetHalted, eval_time: 5m, exp_alerts: [{exp_labels: {source: bad}}]}
      - {alertname: IchorFleetHalted, eval_time: 30m}
      - {alertname: IchorFleetPaused, eval_time: 23h}
      - {alertname: IchorFleetPaused, eval_time: 25h, exp_alerts: [{exp_labels: {source: bad}}]}
      - {alertname: IchorWaveNeedsApproval, eval_time: 30m}
      - {alertname: IchorWaveNeedsApproval, eval_time: 65m, exp_alerts: [{exp_labels: {source: bad, wave: prod}}]}
      - {alertname: IchorWaveStarved, eval_time: 6d}
      - {alertname: IchorWaveStarved, eval_time: 169h, exp_alerts: [{exp_labels: {source: bad, wave: prod}}]}
