import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

/** The allowed imports within `src`, type imports included. Tests, scripts and examples may import anything. */

/**
 * The modules (subfolders) of each folder, in layers from the top down. A module imports only from lower layers, not from its own.
 * Its value lists its entry points, the files that others may import; `*` allows any. Files beside the modules belong to no layer.
 */
const LAYERS: Record<string, Record<string, string>[]> = {
  src: [
    { cli: 'main' },
    { postgres: 'config index login scram' },
    {
      web: 'access-token hadoop-token http-address index',
    },
    {
      queries: 'config formats index messages query-pool query-process query-scope start-query stored-tables',
    },
    {
      chaos: 'index',
      node: 'child-processes config control disk/recover garbage-collection index invitations local/create-local readers run-config shoal-context shorten-error submit files/*',
    },
    {
      sql: 'client duckdb/sql-text index parser/text/token-cursor parser/text/tokens serving streams/checkpoint-record worker',
    },
    {
      dht: 'client index worker',
      gossip: 'index',
      net: 'client config index invitations security/identity security/invitation security/secret-file',
      rdd: 'client events/job-entries events/job-viewer index io/remote/transfers plan/remote-access plan/tables/* watch worker',
    },
    { closure: 'analysis/* index traits/cheapness' },
    { rows: '*' },
    { base: '*' },
  ],
  'src/base': [
    { charts: '*', content: '*', process: '*', transport: '*' },
    { paths: '*', time: '*', values: '*' },
  ],
  'src/cli': [
    { commands: '*' },
    { notebook: 'kernel-process kernel-spec open-notebook' },
    { submit: 'back-up-schedules schedules stream-files streams submit-job' },
    { repl: 'assist/completion assist/help evaluator operator-commands repl snippet-parser snippet-runtime' },
    { chaos: 'check-history names run-chaos', mesh: '*' },
    {
      peer: 'joined-peer listen-address local-peers machine-shares one-peer peer-process recover start-record',
      sql: 'list-tables run-sql run-types show-rows',
    },
    { files: '*', job: '*', log: '*' },
    { terminal: '*' },
  ],
  'src/cli/commands': [{ fs: '*' }],
  'src/cli/files': [{ sync: 'sync' }],
  'src/cli/mesh': [{ jobs: '*', up: '*' }],
  'src/cli/repl': [{ assist: 'completion help', input: '*' }],
  'src/cli/notebook': [
    { help: 'code-assist' },
    { cell: 'cell cell-runner cell-source dot-commands traceback' },
    { display: 'bundle markup plot rows-table showable', protocol: '*', children: '*' },
  ],
  'src/closure': [
    { analysis: '*' },
    { modules: 'broadcast-classes declared-class everywhere job-modules', worker: 'module-runner' },
    { classes: '*' },
    {
      capture:
        'capture capture-origins environment-reads function-location link-closures lost-changes outside-reads own-properties plain-data refusal',
      deserialize: 'captured-objects deserialize parsing-calls preload',
    },
    { program: '*', profiles: '*', traits: '*' },
    { environment: '*', state: '*' },
    { syntax: '*' },
    { packages: '*' },
  ],
  'src/dht': [
    { 'file-client': 'file-client' },
    { files: 'file-service' },
    { writes: '*' },
    { health: 'block-health orphan-collector', repair: 'repair-driver repair.machine' },
    {
      transfer:
        'block-reader block-service block-writer hedge-policy replica-batch replica-service small-block-reader',
    },
    {
      namespace: 'namespace-commands namespace-view namespace.machine',
      store:
        'block-file block-paths block-store disk-block-store running-checksums store-fs stream-checksums system-fs',
    },
    { messages: '*', slots: '*' },
  ],
  'src/dht/namespace': [{ 'old-commands': '*' }, { commands: '*' }, { tree: '*' }],
  'src/gossip': [
    { log: 'log-status replicated-log' },
    {
      disk: 'disk-log-store disk-space log-damage log-salvage log-store',
      membership: 'member-table members.machine membership-driver',
    },
    { raft: 'live-peer raft-types raft.machine voters.machine' },
  ],
  'src/gossip/raft': [{ tree: '*' }],
  'src/net': [
    { lan: 'lan-discovery' },
    { client: 'client-dial client-transport invitation-dial', libp2p: 'peer-transport' },
    { circuit: 'circuits relay-finder' },
    { rpc: '*', security: '*' },
  ],
  'src/net/libp2p': [{ tls: 'handshake-queue secured-stream threaded-tls' }],
  'src/net/rpc': [{ bodies: '*' }],
  'src/node': [
    { peer: 'create-peer joining/peer-kind peer peer-meter reader-service', local: 'create-local' },
    { leader: 'drain-monitor leader-role placement-admin session-sweeper' },
    {
      client:
        'accept-invitation attach client-access connect files/file-search find-mesh invite kept-connection leader-retry mesh mesh-control option-names rotate-key',
    },
    { status: 'connectivity health-notes health-warnings members-view pair-lines peer-reporter peer-status' },
    {
      executor:
        'cache/replica-targets executor executor-options query-host results/store-part worker/storage/peer-files',
      jobs: 'flush-history version-gate detached/detached-client detached/detached-ports detached/detached-service leader/deferred-replies leader/job-leader leader/job-service requester/job-client requester/program-environment events/* runs/* small-queries/*',
    },
    {
      broadcast: 'index messages',
      packages: '*',
      log: 'election-view gates leader-caller mesh-log mesh-version.machine output-commits store-failure runs/*',
    },
    { access: '*', files: '*', messages: '*' },
    { disk: '*' },
  ],
  'src/node/client': [{ files: '*' }],
  'src/node/files': [{ local: '*' }],
  'src/node/peer': [{ joining: '*' }],
  'src/node/executor': [
    { results: '*' },
    { pool: 'task-counters task-host worker-pool worker-processes worker-services worker-threads' },
    { cache: '*', shuffle: '*' },
    {
      worker:
        'file-part memory-grants message-pipe resident-bytes storage/cache-files storage/partition-cache storage/peer-files task-console watchdog-protocol worker-cells worker-protocol',
    },
  ],
  'src/node/executor/worker': [{ profiling: '*', storage: '*' }],
  'src/node/jobs': [
    { leader: 'deferred-replies job-leader job-service' },
    { detached: '*' },
    { runs: '*' },
    { requester: 'job-client program-environment' },
    { events: '*', 'small-queries': '*' },
  ],
  'src/node/log': [{ runs: '*' }],
  'src/postgres': [
    { session: '*' },
    { analyzer: 'analyzer-queue', catalog: 'catalog-pool', mesh: '' },
    { dialect: 'analyzer' },
    { pglite: '*', statements: '*', values: '*' },
    { wire: '*' },
  ],
  'src/postgres/dialect': [{ printer: 'queries scope' }, { rules: '*' }, { tree: '*', values: '*' }],
  'src/postgres/dialect/rules': [{ arrays: '*', json: '*', text: '*', times: '*' }],
  'src/rdd': [
    { local: 'local-files local-runner local-store' },
    {
      dataset:
        'actions/element-actions actions/file-bytes caching/cache-all caching/pinned-copy columns/inferred-columns columns/row-types columns/saved-columns context dataset environment job-groups job-subjects lazy muted-warnings option-names rdd run saving/appending saving/save-check saving/saving saving/table-sink saving/watched-write stored-parts without-jobs',
    },
    { optimizer: '*' },
    {
      lineage: '*',
      messages: '*',
      events:
        'job-entries job-event job-profile job-tracer.machine job-view job-viewer stage-label task-outcome',
    },
    {
      engine:
        'branch branch-runner builtins cache/partition-writer index sinks/sinks task-context task-runner builtins/*',
      output: '*',
      scheduler:
        'jobs-command jobs.machine scheduler-types scheduler.machine shuffle-gate.machine shuffle-record',
    },
    { io: '*' },
    { task: '*' },
    { plan: '*' },
    { shared: '*' },
  ],
  'src/rdd/dataset': [{ actions: '*' }, { columns: '*' }, { caching: '*' }, { saving: '*' }, { calls: '*' }],
  'src/rdd/engine': [
    { sources: '*' },
    { text: 'line-chunks text-branch' },
    { cache: '*', codegen: 'fused-loop', sort: '*' },
    { sinks: '*' },
    { tables: '*' },
    { builtins: '*' },
    { calls: '*' },
  ],
  'src/rdd/io': [
    { formats: '*' },
    {
      remote: 'outage remote-blocks remote-files s3-output s3-uploads transfers',
      untidy: 'classifier date-formats',
    },
  ],
  'src/rdd/io/formats': [
    {
      csv: 'csv-files csv-notation csv-options csv-reader csv-records csv-shape csv-structure csv-text csv-total',
      parquet:
        'delta/deleted-rows delta/table-rows delta/vector-encoding file-types footer/* legacy-calendar pages/* parquet-bytes parquet-input parquet-options parquet-reader parquet-types parquet-values rewrite/* stored-names typed-folder writer/*',
    },
    { schema: '*' },
  ],
  'src/rdd/io/formats/parquet': [
    {
      rewrite:
        'batch-file decompressed-layout decompressed-pages first-pages packed-groups physical-chunks split-file',
    },
    {
      delta: '*',
      pages: 'chunk-bytes leaf leaf-batches page-reader',
      writer: 'column-writers hybrid-runs index leaf-column row-errors row-group',
    },
    { footer: '*' },
  ],
  'src/rdd/lineage': [{ operators: '*' }],
  'src/rdd/plan': [
    { tables: '*' },
    { ports: '*' },
    { inputs: '*' },
    { graph: '*', traces: '*' },
    {
      schema:
        'detached-schema fields fragment-schema job-subject plan-schema stage-samples step-profile task-schema',
    },
  ],
  'src/rdd/scheduler': [{ state: '*' }],
  'src/rdd/task': [
    { blocks: 'block block-source iterables line-location line-text row-iterator slice-cutter text-lines' },
  ],
  'src/rows': [{ codec: '*', types: '*', values: '*' }],
  'src/rows/codec': [{ tagged: 'decode-tagged encode-tagged', text: '*' }],
  'src/sql': [
    {
      api: 'data-frame execute frame-actions frame-reader local-datasets query-engine script-progress served/resolved-tables served/served-query served/warm-up sql-context table table-registry text-table udf',
    },
    { connectors: 'index options', frame: '*', streams: '*' },
    { statements: 'alter/change-types run-script session' },
    {
      query:
        'computed-source dataset-source frame-columns pins query-run saving/saved-formats short/limits sql-options sql-query stored-rows',
    },
    {
      optimizer: 'optimizer-rule plan-optimized udfs/early-stop',
      execution: 'fragment-source query-files row-values run-fragment',
    },
    { meanings: '*' },
    { sources: '*' },
    { planner: '*', delta: '*' },
    { udf: '*', lineage: 'flows query-lineage scope', upgrade: '*' },
    { parser: '*' },
    { conversions: '*' },
    { duckdb: '*' },
  ],
  'src/sql/api': [{ served: 'resolved-tables served-query warm-up' }, { saving: '*' }, { datasets: '*' }],
  'src/sql/connectors': [{ mirror: 'mirror mirror-position' }, { connection: 'address connection failures' }],
  'src/sql/execution': [{ output: '*' }],
  'src/sql/meanings': [{ times: '*' }],
  'src/sql/streams': [
    {
      changes: 'options table-changes',
      files: 'new-files options stream-files unprocessed',
      ranges: 'new-ranges options',
      rows: 'new-rows options',
    },
  ],
  'src/sql/delta': [
    {
      write:
        'checked-cast file-text implicit-txn save-warnings table-layout table-schema table-write text-warnings transaction type-paths vacuum wider-types written-vectors write-txn writer-features',
    },
    { commit: 'commit conflicts log-markers staged-write vacuum-conflicts' },
    {
      read: 'commits data-files delta-path known-table parquet-source partition-values small-files stale-reads statistics vacuumed-files',
    },
    {
      log: 'actions ancestry deletion-vectors history log-files properties retention schema snapshot source-types table-files table-log widening',
    },
  ],
  'src/sql/duckdb': [
    {
      parquet: 'copy-cache decompressed-copy file-statistics parquet-chunks parquet-copy unsupported-chunks',
      values: '*',
      version: 'faults macros settings supported',
    },
  ],
  'src/sql/frame': [
    { columns: '*' },
    { guard: 'guard interpreter values' },
    { methods: '*' },
    { compiler: '*' },
    { exact: '*' },
    { tree: '*' },
    { remedies: 'columns frames remedies' },
  ],
  'src/sql/optimizer': [
    {
      quantiles: 'exact-quantiles frequent-groups',
      random: 'seeded-random',
      reduction: 'aggregate-first distinct-keys distinct-subquery wide-table-last',
      udfs: 'calls-first calls-last early-stop spread-calls',
    },
    {
      expansions: 'expand-stars pivot-cells-first summarize-in-parts union-by-position',
      joins:
        'correlated-aggregates filter-first in-as-exists join-order partitioning-estimate split-joins split-subqueries',
      subqueries:
        'any-as-extremes exists-over-or fuse-outer-query join-over-or key-out-of-or subquery-over-groups',
      windows:
        'first-rows total-window window-aliases window-analysis window-keys window-levels window-over-groups window-over-join',
    },
  ],
  'src/sql/parser': [
    { faults: 'avoid-faults rewrite-faults' },
    { rewrites: '*' },
    { traits: '*' },
    { binding: '*' },
    { names: 'column-names item-printer written-text', shapes: '*' },
    { text: '*' },
  ],
  'src/sql/planner': [
    { subqueries: 'branches inner-queries outer-query set-operation' },
    { fields: 'prune-fields', skew: 'frequent-keys', windows: 'ranged-windows window-frames window-keys' },
    {
      aggregates: 'aggregation filtered-groups grouping merge-formulas moments sketches',
      keys: 'bucket-results hash-keys key-ranges key-types local-ranges row-bytes shuffle-by-keys',
      skipping: 'leading-zones zone zone-filter',
    },
    { steps: '*' },
  ],
  'src/sql/query': [{ saving: 'mixed-json-warnings saved-formats', short: '*' }],
  'src/sql/sources': [
    { delta: 'delta-source schema-adapter', json: 'json-keys json-table late-booleans line-batches' },
    {
      csv: 'checked-scan csv-dialect csv-table joined-text open-quotes plain-numbers',
      parquet:
        'cached-joins checked-projection joined-parquet oversized-groups parquet-table projection row-groups staged-batches',
      workbook: 'workbook-files',
    },
    {
      catalog: 'catalog listing named-tables views',
      files: '*',
      inference:
        'column-notations common-columns declared-columns inference-warnings inferred-column long-fractions nested-types type-families type-mismatch value-checks verify-types',
    },
  ],
  'src/sql/statements': [
    { 'row-changes': 'replace-where row-change' },
    { alter: 'alter change-types' },
    { maintenance: '*' },
  ],
  'src/web': [
    { page: 'main' },
    {
      api: 'api-routes api-types file-browser page-routes table-format',
      metrics: 'metrics-routes',
      webhdfs: 'webhdfs-routes',
    },
  ],
  'src/web/page': [
    { sql: 'sql-view' },
    { files: 'files-view', query: 'query-view statement-view' },
    { views: '*' },
    { drawings: '*' },
    { parts: '*' },
    { data: '*' },
    { model: '*' },
  ],
}

type Graph = ReadonlyMap<string, ReadonlySet<string>>

const ROOT = fileURLToPath(new URL('../../', import.meta.url))

/** Each file of `src` with the files that it imports, statically or dynamically. */
function importsOf(folder: string): Graph {
  const names = readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
  return new Map(
    names
      .filter(name => name.endsWith('.ts'))
      .map(name => {
        const path = join(folder, name)
        const text = readFileSync(join(ROOT, path), 'utf8')
        const found = text.matchAll(/\b(?:from|import)\s*\(?\s*'(\.[^'\n]*)'/g)
        return [path, new Set([...found].map(([, to]) => normalize(join(dirname(path), to!))))]
      }),
  )
}

const IMPORTS = importsOf('src')

/** `a → b → a`, if there is any. */
function cycleIn(graph: Graph): string | undefined {
  const left = new Map([...graph].map(([from, to]) => [from, new Set([...to].filter(name => name !== from))]))
  for (let before = -1; before !== left.size;) {
    before = left.size
    for (const [from, to] of left) {
      for (const name of to) if (!left.has(name)) to.delete(name)
      if (to.size === 0) left.delete(from)
    }
  }
  const way: string[] = []
  for (let [at] = left.keys(); at !== undefined; [at] = left.get(at)!) {
    if (way.includes(at)) return [...way.slice(way.indexOf(at)), at].join(' → ')
    way.push(at)
  }
  return undefined
}

/** The module or file right below the folder in which the path lies; undefined when it lies elsewhere. */
function childOf(folder: string, path: string): string | undefined {
  return path.startsWith(`${folder}/`) ? path.slice(folder.length + 1).split('/', 1)[0] : undefined
}

function isEntryPoint(entries: string, inner: string): boolean {
  return entries
    .split(' ')
    .some(
      entry =>
        entry === '*' || entry === inner || (entry.endsWith('/*') && inner.startsWith(entry.slice(0, -1))),
    )
}

test('there are no import cycles between files', () => {
  expect(IMPORTS.size).toBeGreaterThan(400)
  expect(cycleIn(IMPORTS)).toBeUndefined()
})

test('LAYERS lists every module exactly once, and nothing else', () => {
  const folders = new Map<string, Set<string>>()
  for (const path of IMPORTS.keys()) {
    for (let module = dirname(path); module !== 'src'; module = dirname(module)) {
      const parent = dirname(module)
      folders.set(parent, (folders.get(parent) ?? new Set()).add(module.slice(parent.length + 1)))
    }
  }
  const listed = Object.entries(LAYERS).map(([folder, layers]) => [
    folder,
    layers.flatMap(Object.keys).toSorted(),
  ])
  expect(Object.fromEntries(listed)).toEqual(
    Object.fromEntries([...folders].map(([folder, modules]) => [folder, [...modules].toSorted()])),
  )
})

test('docs/internals/architecture.md lists the modules in the order of LAYERS', () => {
  const page = readFileSync(join(ROOT, 'docs/internals/architecture.md'), 'utf8')
  const listed = [
    ...page.matchAll(/^\| `((?:cli|postgres|web|dht|gossip|rows|rdd|sql|node)\/[a-z-]+)` \|/gm),
  ].map(([, module]) => module)
  const modules = ['cli', 'postgres', 'web', 'dht', 'gossip', 'rows', 'rdd', 'sql', 'node'].flatMap(folder =>
    LAYERS[`src/${folder}`]!.flatMap(Object.keys).map(module => `${folder}/${module}`),
  )
  expect(listed).toEqual(modules)
})

test.each(Object.entries(LAYERS))(
  '%s: modules import only from lower layers, and only through entry points',
  (folder, layers) => {
    const modules = new Map(
      layers.flatMap((layer, depth) =>
        Object.entries(layer).map(([name, entries]) => [name, { depth, entries }]),
      ),
    )
    const between = new Map<string, Set<string>>()
    const broken: string[] = []
    for (const [from, targets] of IMPORTS) {
      const fromChild = childOf(folder, from)
      for (const to of targets) {
        const toChild = childOf(folder, to)
        if (toChild === undefined || toChild === fromChild) continue
        if (fromChild !== undefined)
          between.set(fromChild, (between.get(fromChild) ?? new Set()).add(toChild))
        const module = modules.get(toChild)
        if (module === undefined) continue
        const above = modules.get(fromChild ?? '')
        if (above !== undefined && above.depth >= module.depth) {
          broken.push(`${from} imports ${to}: in ${folder}, ${toChild} is not below ${fromChild}`)
        }
        // SQL builds on the modules of rdd, whose own entry points still apply.
        if (folder === 'src' && fromChild === 'sql' && toChild === 'rdd') continue
        const inner = to.slice(`${folder}/${toChild}/`.length, -'.ts'.length)
        if (!isEntryPoint(module.entries, inner)) {
          broken.push(`${from} imports ${to}: the entry points of ${folder}/${toChild} are ${module.entries}`)
        }
      }
    }
    expect(broken).toEqual([])
    expect(cycleIn(between)).toBeUndefined()
  },
)

test.each([
  ['net', 'base'],
  ['gossip', 'base'],
  ['dht', 'base'],
  ['rows', 'base'],
  ['closure', 'base rows'],
  ['rdd', 'base closure rows'],
  ['sql', 'base closure rdd rows'],
])('src/%s imports only %s', (folder, expected) => {
  const targets = [...IMPORTS].flatMap(([from, to]) => (childOf('src', from) === folder ? [...to] : []))
  expect(new Set(targets.map(path => childOf('src', path)))).toEqual(
    new Set([folder, ...expected.split(' ')]),
  )
})

test('only one adapter imports the internal modules of hyparquet and its writer', () => {
  const importers = [...IMPORTS.keys()].filter(path =>
    /'hyparquet[\w-]*\//.test(readFileSync(join(ROOT, path), 'utf8')),
  )
  expect(importers).toEqual(['src/rdd/io/formats/parquet/hyparquet-internals.ts'])
})

test('only sql/parser builds expression nodes or accesses their internal fields', () => {
  const outside = [...IMPORTS].filter(
    ([from, to]) => !from.startsWith('src/sql/parser/') && to.has('src/sql/parser/tree.ts'),
  )
  expect(outside.length).toBeGreaterThan(0)
  const shape = /\bclass: '|\.children\b|\bchildren[:,]| children =|\b(?:cast_type|type_info|is_null)\b/
  const paths = outside.map(([path]) => path)
  expect(paths.filter(path => shape.test(readFileSync(join(ROOT, path), 'utf8')))).toEqual([])
})
