/** Writes `dist`: the bundle, and the type declarations that the library's types need. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { bundle } from './bundle.ts'
import { copyPublicDeclarations } from './copy-declarations.ts'

const DIST = join(import.meta.dirname, '../../dist')

rmSync(DIST, { recursive: true, force: true })
await bundle(DIST)
await copyPublicDeclarations(DIST)
