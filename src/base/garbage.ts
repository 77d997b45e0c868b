import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

type Collect = (options: { type: 'minor' | 'major'; flavor?: 'last-resort' }) => void

let collect: Collect | undefined

/** Runs V8's garbage collector now. */
export function collectGarbage(options: Parameters<Collect>[0]): void {
  if (collect === undefined) {
    // Only this one context gets the function: in others a user's `gc` would count as a global of the language.
    setFlagsFromString('--expose-gc')
    collect = runInNewContext('gc') as Collect
    setFlagsFromString('--no-expose-gc')
  }
  collect(options)
}
