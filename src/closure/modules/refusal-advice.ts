import type { CaptureFailure } from '../capture/capture.ts'
import { withAdvice } from '../capture/refusal.ts'
import { inspector } from '../function-inspector.ts'
import { cellsSoFar, type TopLevelVariable } from '../program/own-modules.ts'
import { constantOf } from '../program/scope-index.ts'

const ENTRY_ADVICE =
  'Workers never run an entry file or a cell: make the value with everywhere(() => …), or export it from another module'

const BUNDLE_ADVICE =
  'A bundle is a single entry file: there, use everywhere() in the module that makes the value, and keep packages out of the ' +
  'bundle (esbuild --packages=external)'

const NEXT_ADVICE =
  'Next.js has bundled this code with its packages, and workers cannot run a bundle: add the packages that the function uses ' +
  "to serverExternalPackages in next.config, as in ['shoal', 'zod'], and make a top-level value with everywhere(() => …)"

/**
 * The error of a value that can be neither copied nor imported, with a remedy that fits the place where it was made.
 * @param copied The top-level variable that holds the value, if it was captured for an imported value that reads it.
 */
export function advised(
  { error, chain, functions: [root] }: CaptureFailure,
  copied: TopLevelVariable | undefined,
): CaptureFailure['error'] {
  if (copied !== undefined) {
    const place = copied.module.placeOf(copied.start)
    return withAdvice(
      error,
      `That is in ${copied.name} (${place}), which a value from its module reads and the program assigns`,
    )
  }
  const url = root && inspector().locate(root)?.url
  // Next.js sets the variable in its own commands. A standalone server has the folder.
  if (process.env['NEXT_RUNTIME'] !== undefined || url?.includes('/.next/') === true)
    return withAdvice(error, NEXT_ADVICE)
  const entry = chain
    .map(({ value }) => constantOf(value))
    .find(each => each?.code === undefined && each?.module.isEntry)?.module
  // Bundlers write JavaScript, and leave no reliable mark in it.
  if (entry !== undefined && /\.[cm]?js$/.test(entry.file))
    return withAdvice(error, `${ENTRY_ADVICE}. ${BUNDLE_ADVICE}`)
  const isOfCell = chain.length > 1 && cellsSoFar().some(({ file }) => file === url)
  return entry !== undefined || isOfCell ? withAdvice(error, ENTRY_ADVICE) : error
}
