#!/usr/bin/env node
// Plain JavaScript on purpose: an older Node must be able to read this file and say what it needs.
import { nodeTooOld } from './node-version.cjs'

const tooOld = nodeTooOld()
if (tooOld !== undefined) {
  console.error(`error ${tooOld.code}: ${tooOld.message}`)
  process.exit(1)
}
// Halves the time until a command begins: compiled code is kept where only this user writes. Worker threads and peers that
// this process starts find the place in their environment.
const { enableCompileCache } = await import('node:module')
const { homedir } = await import('node:os')
try {
  process.env.NODE_COMPILE_CACHE ??= `${process.env.XDG_CACHE_HOME ?? `${homedir()}/.cache`}/shoal`
  enableCompileCache()
} catch {
  // Users of containers may have no home directory. Their commands begin a little later.
}

await import('./quick-imports.js')
const { pathToFileURL } = await import('node:url')
const { moduleFile } = await import('./program.cjs')
const { main } = await import(pathToFileURL(moduleFile('cli/main')).href)
await main(process.argv.slice(2))
