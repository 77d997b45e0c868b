import { isMainThread } from 'node:worker_threads'
import { watchThisProcess } from '../../child-processes.ts'

/** Loaded with `--import` into the process of a submitted program. Its URL carries the memory limit. */

if (isMainThread) {
  // Processes that the program forks would inherit the flag, but not the pipe to the peer.
  process.execArgv = process.execArgv.filter(flag => !flag.includes(import.meta.url))
  watchThisProcess(Number(new URL(import.meta.url).searchParams.get('memoryBytes')))
}
