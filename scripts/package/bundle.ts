import { cp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { build, type OutputOptions, type PreRenderedChunk } from 'rolldown'
import { bundleLazyPackages } from './lazy-packages.ts'
import { licenceNotices } from './licences.ts'
import { keepModuleUrls } from './module-urls.ts'
import { msgpackrWithoutAddon } from './without-addon.ts'

const ROOT = join(import.meta.dirname, '../..')
const SOURCES = join(ROOT, 'src')

/** The modules that Shoal loads by path, as a library, process or thread. Each keeps its path in the bundle. */
const NODE_ENTRIES = [
  'index',
  'cli/main',
  'cli/job/job-library',
  'cli/notebook/guard-thread',
  'dht/store/checksum-worker',
  'net/libp2p/tls/tls-worker',
  'node/executor/worker/task-worker',
  'node/executor/worker/watchdog-thread',
  'node/jobs/runs/program-preload',
  'node/log/snapshot-worker',
  'node/packages/unpack-worker',
  'node/watch-thread',
  'postgres/analyzer/analyzer-main',
  'postgres/catalog/catalog-main',
  'postgres/mesh/answer',
  'queries/query-main',
]
const PAGE_ENTRIES = ['web/page/main', 'web/page/sql/sql-view']

/** These are optional, have native code, or read files beside their own. */
const UNBUNDLED_PACKAGES = [/^@duckdb\//, /^@aws-sdk\//, '@electric-sql/pglite', 'open']

/** Names appear in messages and profiles. Nothing is minified, so stack traces need no source map. */
const READABLE: OutputOptions = { keepNames: true, minify: false, comments: false }

/**
 * Bundles the sources and their dependencies into a package's `dist` folder.
 * @param moreEntries Further programs that share the bundle's modules: path in `dist`, without extension → source file.
 */
export async function bundle(dist: string, moreEntries: Record<string, string> = {}): Promise<void> {
  const { output } = await build({
    cwd: ROOT,
    input: { ...entriesOf(NODE_ENTRIES), ...moreEntries },
    platform: 'node',
    external: UNBUNDLED_PACKAGES,
    transform: { target: 'esnext' },
    plugins: [bundleLazyPackages(), keepModuleUrls(SOURCES), msgpackrWithoutAddon()],
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    output: { ...READABLE, dir: dist, chunkFileNames: chunkPath },
  })
  const files = output.flatMap(chunk => (chunk.type === 'chunk' ? chunk.moduleIds : []))
  await writeFile(join(dist, 'THIRD_PARTY_LICENSES.txt'), licenceNotices(files))
  await compilePage(dist)
}

/** Peers serve the web UI module by module, with an import map for its packages, as they do from a checkout. */
async function compilePage(dist: string): Promise<void> {
  await build({
    cwd: ROOT,
    input: entriesOf(PAGE_ENTRIES),
    external: /^(preact|@codemirror|@lezer)\b/,
    treeshake: false,
    output: { ...READABLE, dir: dist, preserveModules: true, preserveModulesRoot: SOURCES },
  })
  await cp(join(SOURCES, 'web/page/styles'), join(dist, 'web/page/styles'), { recursive: true })
}

function entriesOf(names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map(name => [name, join(SOURCES, `${name}.ts`)]))
}

/** Closure capture tells the command line from the library by its folder. */
function chunkPath({ moduleIds }: PreRenderedChunk): string {
  const isCli = moduleIds.some(file => file.startsWith(join(SOURCES, 'cli/')))
  return `${isCli ? 'cli/' : ''}chunks/[name]-[hash].js`
}
