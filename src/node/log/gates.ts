import type { Plan } from '../../rdd/client.ts'

/** Something that peers of the previous release do not understand, and that must wait for the end of a rolling upgrade. */
export interface Gate {
  /** The mesh version from which all peers understand it. */
  since: number
  /** The log entries that the leader refuses until then: a part such as 'dht', or one type such as 'dht.set-quota'. */
  entry?: string
  /** Whether a plan has it. Such a job fails with TOO_OLD until then, so no default may depend on it. */
  isInPlan?: (plan: Plan) => boolean
}

/** A detached job that DuckDB 1.5 has begun starts over with 2.0 only once no peer has 1.5. */
export const DUCKDB_2: Gate = { since: 8, entry: 'rdd.start-over' }

/** A peer of 0.8.0 sends a cached partition's accumulator updates with its result, so plans go without `actionId` until then. */
export const CACHED_UPDATES: Gate = { since: 8 }

/** A peer of 0.8.0 infers neither the title nor the notations of a CSV file, so plans go without `infersForm` until then. */
export const CSV_INFERENCE: Gate = { since: 8 }

/** A peer of 0.8.0 would pass bigints to a udf with `integers: 'number'`. */
const UDF_NUMBERS: Gate = {
  since: 8,
  isInPlan: ({ nodes }) =>
    nodes.some(
      node =>
        node.op === 'fragment' && node.fragment.settings.functions?.some(udf => udf.integers === 'number'),
    ),
}

/** A peer of 0.8.0 ignores the program's fields of a module's constant, and the copies of files with absolute paths. */
export const PROGRAM_STATE: Gate = { since: 8, isInPlan: ({ modules }) => modules?.needsFields === true }

/** A peer of 0.8.0 cannot find a class that its package does not export. */
const INNER_CLASSES: Gate = {
  since: 8,
  isInPlan: ({ packages = [] }) => packages.some(({ hasInnerClasses }) => hasInnerClasses),
}

/** A peer of 0.8.0 cannot list a query that has no job, so small queries are jobs until then. */
export const QUERIES_WITHOUT_JOBS: Gate = { since: 8, entry: 'queries' }

/** A peer of 0.8.0 cannot tell two copies of a pinned partition apart, so SQL stores an RDD's rows with replicas until then. */
export const UNREPLICATED_ROWS: Gate = { since: 8 }

/** A peer of 0.8.0 applies no batch of changes, so clients send each change alone until then. */
const BATCHED_CHANGES: Gate = { since: 8, entry: 'dht.batch' }

/** A peer of 0.8.0 ignores `replacesDone`, so a job that has failed in its program after its last task stays done until then. */
export const LATE_FAILURES: Gate = { since: 8 }

/**
 * All gates of mesh versions. A test fails for one that every supported peer has passed: delete it with its checks.
 * Constants that decide how old log entries replay are no gates, and stay beside their state machines for good.
 */
export const GATES: readonly Gate[] = [
  DUCKDB_2,
  CACHED_UPDATES,
  CSV_INFERENCE,
  UDF_NUMBERS,
  PROGRAM_STATE,
  INNER_CLASSES,
  QUERIES_WITHOUT_JOBS,
  UNREPLICATED_ROWS,
  BATCHED_CHANGES,
  LATE_FAILURES,
]
