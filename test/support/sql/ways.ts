/** Thresholds that make the planner treat small tables as it treats large ones. */
export const WAYS = {
  'in place': { wholeBytes: 0, broadcastBytes: Infinity, parts: 3, ranges: false },
  'by key': { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: 3, ranges: false },
  'by range': { wholeBytes: 0, broadcastBytes: 0, parts: 3, ranges: true },
}

/** Plans as for several machines, with the default network budget. Use it with `scattered`. */
export const OVER_NETWORK = { wholeBytes: 0, broadcastBytes: 0, parts: 5, network: true }

/** Small queries run without a job, as they do on a mesh. */
export const SHORT_PATH = { shortPath: true }
