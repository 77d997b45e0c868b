import { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import { pack, unpack } from '../../base/transport/wire.ts'
import type { WorkerModules } from '../../closure/index.ts'

/** The `bytes` of a plan's modules. */

const text = z.string()
const bytes = z.custom<Uint8Array>(value => value instanceof Uint8Array)
/** It is joined to a folder of the worker, and must stay below that. */
const path = text.refine(value => !value.split(/[\\/]/).includes('..'))
const url = text.refine(value => value.startsWith('file:') && URL.canParse(value))

const packageName = z.object({
  package: path,
  version: text,
  subpath: path,
  as: z.enum(['import', 'require']),
  path: z.array(text),
  place: z.object({ root: path, file: path }).exactOptional(),
})
const ofPackage = z.object({ kind: z.literal('package'), name: packageName })
const copies = z.array(z.object({ url, name: text, isConstant: z.boolean(), closure: bytes }))

const target = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('own'), url }),
  z.object({ kind: z.literal('library'), path }),
  ofPackage,
])

const step = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('module'),
    url,
    isNeeded: z.boolean(),
    isWarned: z.boolean(),
    isOffline: z.literal(true).exactOptional(),
    classes: z.array(text).exactOptional(),
    settingsEnd: z.tuple([z.number(), z.number()]).exactOptional(),
  }),
  z.object({
    kind: z.literal('everywhere'),
    id: text,
    place: text,
    key: text,
    closure: bytes,
    copies,
    isNeeded: z.boolean(),
  }),
  ofPackage,
])

const workerModules: z.ZodType<WorkerModules> = z.object({
  thread: text,
  modules: z.array(
    z.object({
      url,
      format: z.enum(['module', 'commonjs', 'vite']),
      text,
      targets: z.array(z.tuple([text, target])),
    }),
  ),
  steps: z.array(step),
  copies,
  classes: z.array(z.object({ id: text, url, name: text })),
  hasMetadataSymbol: z.boolean().exactOptional(),
  variablesRead: z.array(text).exactOptional(),
  paths: z
    .array(z.object({ path: text, source: path, identity: text, reason: text.exactOptional() }))
    .exactOptional(),
  states: z.array(z.object({ url, name: text, digest: text, reason: text })).exactOptional(),
  statics: z
    .array(z.object({ name: packageName, depth: z.number(), field: text, digest: text, reason: text }))
    .exactOptional(),
  refusals: z.array(text).exactOptional(),
})

export function encodeModules(modules: WorkerModules): Uint8Array {
  return new Uint8Array(pack(modules))
}

/** @throws PLAN_INVALID for bytes that encodeModules did not write */
export function decodeModules(encoded: Uint8Array): WorkerModules {
  try {
    return workerModules.parse(unpack(encoded))
  } catch (cause) {
    const reason = 'its modules cannot be decoded'
    throw new ShoalError('PLAN_INVALID', { reason }, `the plan is invalid: ${reason}`, { cause })
  }
}
