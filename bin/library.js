// Plain JavaScript on purpose: what `import … from 'shoal'` reaches first must be readable for an older Node.
import { pathToFileURL } from 'node:url'
import './check-library.js'
import { compileCacheDirectory } from './compile-cache.js'
import { isCheckout, moduleFile } from './program.cjs'

// Every program would strip the types of a checkout's sources anew. Coverage is less exact with cached code.
const cache = isCheckout && process.env.NODE_V8_COVERAGE === undefined ? compileCacheDirectory() : undefined
if (cache !== undefined) process.getBuiltinModule('node:module').enableCompileCache?.(cache)

// A static import would be read before the check. The comment keeps webpack and Turbopack from failing before it, too.
const load = () => import(/* webpackIgnore: true */ pathToFileURL(moduleFile('index')).href)
// A bundler that refuses a top-level await shows the start of its line.
const library = await load() // Keep Shoal external to bundles.

export const {
  array,
  concat,
  concatWs,
  connect,
  count,
  createLocal,
  createPeer,
  cumeDist,
  currentRun,
  DataFrame,
  denseRank,
  everywhere,
  Expr,
  formatTaskOutput,
  greatest,
  least,
  lit,
  Mesh,
  ntile,
  percentRank,
  portableHash,
  pure,
  rank,
  RDD,
  rowNumber,
  sequence,
  ShoalError,
  sql,
  StorageLevel,
  struct,
  Table,
  udf,
  viewJob,
  when,
} = library
