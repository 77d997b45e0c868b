#!/usr/bin/env node
// Plain JavaScript on purpose: an older Node must be able to read this file and say what it needs.
import { availableParallelism } from 'node:os'
import { compileCacheDirectory } from './compile-cache.js'
import { nodeTooOld, otherRuntime } from './node-version.cjs'

const unfit = otherRuntime('Bun', 'Deno') ?? nodeTooOld()
if (unfit !== undefined) {
  console.error(`error ${unfit.code}: ${unfit.message}`)
  process.exit(1)
}
// Where workers are threads, each query that calls a udf occupies a thread of the pool that also does the peer's disk I/O.
if (process.platform !== 'linux' || process.argv.some(word => /^(?:--tasks=)?threads$/.test(word)))
  process.env.UV_THREADPOOL_SIZE ??= String(availableParallelism() + 4)
// Halves the time until a command begins. Worker threads and peers that this process starts find the place in their environment.
const cache = compileCacheDirectory()
if (cache !== undefined) {
  process.env.NODE_COMPILE_CACHE = cache
  const { enableCompileCache } = await import('node:module')
  enableCompileCache()
}

await import('./quick-imports.js')
const { pathToFileURL } = await import('node:url')
const { moduleFile } = await import('./program.cjs')
const { main } = await import(pathToFileURL(moduleFile('cli/main')).href)
await main(process.argv.slice(2))
