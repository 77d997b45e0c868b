/**
 * The figures of the whole system, ours and the baseline in turn in one run: `npm run bench` runs all,
 * `node scripts/bench/bench.ts latency files` some. Peers run as processes, as users start them.
 * `engine.ts` and `closure.ts` beside this file measure parts of a worker in one process.
 */
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { Argument, Command, Option } from 'commander'
import { messageOf } from '../../src/base/caught-value.ts'
import { byteCount, numberFrom, wholeNumber } from '../../src/cli/settings.ts'
import { analytics, type AnalyticsOptions } from './analytics/analytics.ts'
import { stopAll } from './bench-mesh.ts'
import { calls } from './calls.ts'
import { sampling } from './engine/sampling.ts'
import { connectors, type ConnectorsOptions } from './connectors/connectors.ts'
import { iterations } from './engine/iterations.ts'
import { http, webHdfs } from './http.ts'
import { failover } from './failures/failover.ts'
import { CHANGE_PARTS, changes, type ChangesOptions } from './changes/changes.ts'
import { Figures } from './figures.ts'
import { files } from './files.ts'
import { heavy, HEAVY_CASES, HEAVY_PARTS, type HeavyOptions } from './heavy/heavy.ts'
import { hotPaths } from './hot-paths.ts'
import { idle } from './idle.ts'
import { interfaces, type InterfacesOptions } from './interfaces/interfaces.ts'
import { latency } from './latency.ts'
import { KEPT_ACTIONS } from './machines/kept.ts'
import { machines, SHAPES, type MachinesOptions } from './machines/machines.ts'
import { planRows } from './machines/plan-rows.ts'
import { membership } from './membership.ts'
import { memory, type MemoryOptions } from './memory.ts'
import { packages } from './packages.ts'
import { placement } from './placement.ts'
import { namespace } from './namespace.ts'
import { network } from './network/network.ts'
import { roundTrips } from './network/round-trips.ts'
import { notebook } from './notebook.ts'
import { cores, growth, peers, RIVALS, type PeersOptions } from './peers/peers.ts'
import { JOB_NAMES } from './peers/workloads.ts'
import { postgres, POSTGRES_PARTS, type PostgresOptions } from './postgres/postgres.ts'
import { VARIANTS } from './records/engines.ts'
import { EVERYDAY_PROGRAMS } from './records/everyday-programs.ts'
import { RECORD_JOB_NAMES } from './records/jobs.ts'
import { records, type RecordsOptions } from './records/records.ts'
import { SHAPE_NAMES } from './records/shapes.ts'
import { regressions, type RegressionsOptions } from './releases/regressions.ts'
import { starts, type StartsOptions } from './releases/starts.ts'
import { restore } from './failures/restore.ts'
import { deltaLog } from './sql/delta-log.ts'
import { framePlans } from './sql/frame-plans.ts'
import { frameTypes } from './sql/frame-types.ts'
import { frames } from './sql/frames.ts'
import { functions } from './sql/functions.ts'
import { sqlMemory, type SqlMemoryOptions } from './sql/sql-memory.ts'
import { taskCost, type TaskCostOptions } from './sql/task-cost.ts'
import { rowChange, tableMaintenance } from './sql/table-changes.ts'
import { STREAM_PARTS, streams, type StreamsOptions } from './streams/streams.ts'
import { survival } from './failures/survival.ts'
import {
  tables,
  tablesAgainstRelease,
  tablesFirstRun,
  tablesSurvival,
  type TablesOptions,
} from './sql/tables.ts'
import { appends } from './throughput/appends.ts'
import { saveCommits, saveRoundTrips } from './throughput/save-commits.ts'
import { smallFilesGrowth } from './throughput/small-files.ts'
import { thumbnails } from './thumbnails.ts'
import { tpcdsAgainstRelease } from './tpcds/against-release.ts'
import { tpcds, type TpcdsOptions } from './tpcds/tpcds.ts'
import { workers } from './workers.ts'
import { mainThread } from './scale/main-thread.ts'
import { scale, type ScaleOptions } from './scale/scale.ts'

type BenchOptions = HeavyOptions &
  AnalyticsOptions &
  ChangesOptions &
  ConnectorsOptions &
  InterfacesOptions &
  MachinesOptions &
  MemoryOptions &
  PeersOptions &
  PostgresOptions &
  RecordsOptions &
  RegressionsOptions &
  ScaleOptions &
  SqlMemoryOptions &
  StartsOptions &
  StreamsOptions &
  TablesOptions &
  TaskCostOptions &
  TpcdsOptions

const BENCHES: Record<string, (figures: Figures, options: BenchOptions) => Promise<void>> = {
  idle,
  analytics,
  appends,
  calls,
  connectors,
  latency,
  postgres,
  peers,
  growth,
  cores,
  'delta-log': deltaLog,
  files,
  frames,
  'frame-plans': framePlans,
  'frame-types': frameTypes,
  functions,
  changes,
  heavy,
  'hot-paths': hotPaths,
  http,
  webhdfs: webHdfs,
  interfaces,
  iterations,
  failover,
  machines,
  'main-thread': mainThread,
  membership,
  memory,
  namespace,
  network,
  notebook,
  packages,
  placement,
  'plan-rows': planRows,
  records,
  regressions,
  restore,
  'round-trips': roundTrips,
  'row-change': rowChange,
  'save-commits': saveCommits,
  'save-round-trips': saveRoundTrips,
  sampling,
  scale,
  'small-files-growth': smallFilesGrowth,
  'sql-memory': sqlMemory,
  starts,
  streams,
  survival,
  'table-maintenance': tableMaintenance,
  tables,
  'tables-release': tablesAgainstRelease,
  'tables-first-run': tablesFirstRun,
  'tables-survival': tablesSurvival,
  'task-cost': taskCost,
  thumbnails,
  tpcds,
  'tpcds-release': tpcdsAgainstRelease,
  workers,
}

/** Defaults that differ for one benchmark. */
const OWN_DEFAULTS: Record<string, Partial<BenchOptions>> = {
  interfaces: { mesh: [3, 1] },
  machines: { scales: [4], tpcdsScale: 4 },
  network: { scales: [1] },
  'plan-rows': { scales: [4] },
  scale: { idleSeconds: 180 },
  'task-cost': { sizes: [8] },
}

function size(name: string, text: string, what: string): Option {
  const parse = byteCount(name, 2 ** 20)
  return new Option(`${name} <size>`, what).argParser(parse).default(parse(text), text)
}

function names(name: string, what: string, all: readonly string[]): Option {
  const choices = [...new Set(all)]
  return new Option(`${name} <names...>`, what).choices(choices).default(choices, 'all')
}

function listOf(parse: (text: string) => number): (text: string) => number[] {
  return text => text.split(',').map(parse)
}

const program = new Command('npm run bench --')
  .description('Measures the whole system beside plain scripts and other tools; peers run as processes.')
  .addArgument(new Argument('[benchmarks...]', 'all when none is named').choices(Object.keys(BENCHES)))
  .addOption(size('--size', '4gb', 'data of memory'))
  .addOption(size('--memory', '512mb', 'of each peer of memory and sql-memory'))
  .addOption(size('--values', '700mb', 'table of sql-memory'))
  .option(
    '--mesh <peers,workers>',
    'of sql-memory; in interfaces 3,1 by default',
    listOf(wholeNumber('--mesh', 1, 64)),
    [1, 1],
  )
  .option(
    '--scales <list>',
    'of TPC-H in tables and frames; in machines and plan-rows 4 by default, and in network 1',
    listOf(numberFrom('--scales', 0.01, 1000)),
    [1, 3, 10],
  )
  .option('--questions <list>', 'of TPC-H (default: all)', listOf(wholeNumber('--questions', 1, 22)))
  .option('--rounds <count>', 'timed runs of each question or job', wholeNumber('--rounds', 1, 100), 3)
  .option(
    '--repeat <count>',
    'runs of each whole benchmark; the summary shows the medians',
    wholeNumber('--repeat', 1, 100),
    1,
  )
  .option('--tpch <folder>', 'keeps the tables of TPC-H for the next time')
  .option(
    '--tpcds-scale <factor>',
    'of TPC-DS; in machines 4 by default',
    numberFrom('--tpcds-scale', 0.01, 100),
    0.1,
  )
  .option(
    '--queries <list>',
    'of TPC-DS (default: all; in machines a sample)',
    listOf(wholeNumber('--queries', 1, 99)),
  )
  .option('--tpcds <folder>', 'keeps the tables of TPC-DS for the next time')
  .addOption(
    names('--jobs', 'of peers, growth, cores and records', [
      ...JOB_NAMES,
      ...RECORD_JOB_NAMES,
      ...Object.keys(EVERYDAY_PROGRAMS),
    ]),
  )
  .option(
    '--part <factor>',
    'of the data of these jobs; in records, of the wide-* jobs',
    numberFrom('--part', 0.01, 100),
    1,
  )
  .addOption(names('--shapes', 'of the data of records', SHAPE_NAMES))
  .option(
    '--rows <list>',
    'sizes of records, functions and connectors',
    listOf(wholeNumber('--rows', 1_000, 1e8)),
    [1e6],
  )
  .option('--peer-memory <size>', 'of each peer of the everyday-* jobs in records, and in tables')
  .option(
    '--baseline-commit <commit>',
    'what machines, network, plan-rows, regressions, scale, starts, tables-release, task-cost and tpcds-release compare with (default: the previous release)',
  )
  .option(
    '--match <regex>',
    'selects jobs of analytics, interfaces, machines, network and regressions by name, such as nested/ or tpch/q5',
    text => new RegExp(text),
  )
  .option(
    '--confirmations <count>',
    'how often a slowdown must recur in regressions',
    wholeNumber('--confirmations', 1, 10),
    3,
  )
  .option('--no-elapsed', 'judges regressions by processor time alone, for a busy machine')
  .option('--tarball <file>', 'that starts measures (default: this checkout, packed)', file => resolve(file))
  .option(
    '--baseline-tarball <file>',
    'that starts compares with (default: the baseline commit, packed)',
    file => resolve(file),
  )
  .option('--no-restart', 'keeps the engines of records running from job to job')
  .option(
    '--sizes <list>',
    'numbers of peers in scale; in task-cost 8 by default',
    listOf(wholeNumber('--sizes', 1, 256)),
    [8, 32, 64],
  )
  .addOption(new Option('--tasks <where>', 'of scale').choices(['processes', 'threads']).default('processes'))
  .addOption(names('--only', 'parts of streams', STREAM_PARTS))
  .option('--files <count>', 'processed files in streams', wholeNumber('--files', 1, 1e6), 100_000)
  .option(
    '--batches <count>',
    'of streams, rounded up to a multiple of 25',
    wholeNumber('--batches', 1, 1e6),
    5_000,
  )
  .option(
    '--idle-seconds <count>',
    'of the idle loop in streams; before the third shuffle of scale, 180 by default',
    wholeNumber('--idle-seconds', 1, 3_600),
    60,
  )
  .addOption(names('--parts', 'of heavy', HEAVY_PARTS))
  .addOption(names('--postgres-parts', 'of postgres', POSTGRES_PARTS))
  .option(
    '--query-count <count>',
    'in the part memory of postgres',
    wholeNumber('--queries', 100, 1e6),
    20_000,
  )
  .addOption(names('--change-parts', 'of changes', CHANGE_PARTS))
  .option('--merges <count>', 'in the part aging of changes', wholeNumber('--merges', 20, 10_000), 500)
  .addOption(names('--cases', 'of heavy', HEAVY_CASES))
  .option(
    '--scale <factor>',
    'of the number of rows in heavy, changes and analytics, and of the inputs of interfaces',
    numberFrom('--scale', 0.005, 10),
    1,
  )
  .option(
    '--cache <folder>',
    'keeps the input files of heavy for the next time',
    folder => resolve(folder),
    join(tmpdir(), 'shoal-heavy-inputs'),
  )
  .addOption(
    new Option('--machines <shape>', 'that machines compares with one: their number x the workers of each')
      .choices(Object.keys(SHAPES))
      .default('8x1'),
  )
  .option('--baseline-mesh', 'adds as many machines of the previous release to machines')
  .option('--alone', 'runs only the several machines of this checkout in machines')
  .option('--steps', 'prints when each step of a job of machines ran')
  .option('--explain', 'runs each query of machines again, unmeasured, and prints its analyzed plan')
  .option('--keep', 'leaves the meshes of machines running')
  .option('--kept <folder>', 'runs machines on the meshes that --keep has left', folder => resolve(folder))
  .addOption(
    new Option(
      '--kept-action <action>',
      'what machines does to the kept meshes, instead of running jobs',
    ).choices(KEPT_ACTIONS),
  )
  .option('--no-faults', 'kills no peers in scale')
  .option(
    '--no-baseline',
    'leaves the previous release out of functions, machines, scale, task-cost and main-thread',
  )
  .addOption(
    names('--engines', 'that peers and records compare with; peers always runs node', [
      'node',
      ...RIVALS,
      ...Object.keys(VARIANTS),
    ]),
  )
try {
  program.parse()
} catch (error) {
  program.error(messageOf(error))
}
const options = program.opts<BenchOptions & { repeat: number }>()
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    void stopAll().finally(() => process.exit(130))
  })
}
const figures = new Figures()
for (const [name, bench] of Object.entries(BENCHES)) {
  if (program.args.length > 0 && !program.args.includes(name)) continue
  const defaults = Object.entries(OWN_DEFAULTS[name] ?? {}).filter(
    ([key]) => program.getOptionValueSource(key) === 'default',
  )
  for (let run = 0; run < options.repeat; run++) {
    console.log(`${name} …`)
    await bench(figures, { ...options, ...Object.fromEntries(defaults) })
  }
}
figures.print()
