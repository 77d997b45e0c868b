import { orUndefined } from '../../../base/fallbacks.ts'
import { printable } from '../../../base/printable.ts'
import { MIRROR_ORIGIN } from '../../delta/log/properties.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { CONNECTOR } from '../config.ts'
import { postgresFailed } from '../connection/failures.ts'
import {
  hasSameTables,
  isSameServer,
  origin,
  shownOrigin,
  type KnownOrigin,
  type Origin,
  type PresentOrigin,
} from './mirror-origin.ts'
import type { Position } from './mirror-position.ts'

const READING_ROLE = 'the role, or to the owner of a view that reads the table'

/**
 * Refuses a refresh that would delete rows which their source still has. It compares the mirror's recorded *origin*, which is
 * the server, the tables and their row security, with the present one.
 */
export class MirrorGuard {
  readonly #target: string
  readonly #table: Snapshot | undefined
  readonly #mayReplace: boolean
  /** Releases before 0.9.0 recorded no row security, and 0.7.0 no origin. Such a mirror takes the present state. */
  readonly #recorded: (KnownOrigin & Partial<Origin>) | undefined

  /** @param mayReplace The option `replace`. */
  constructor(target: string, table: Snapshot | undefined, last: Position | undefined, mayReplace: boolean) {
    this.#target = target
    this.#table = table
    this.#mayReplace = mayReplace
    const json = table?.metadata.configuration[MIRROR_ORIGIN]
    const inProperty = orUndefined(() => origin.parse(JSON.parse(json ?? '')))
    this.#recorded = inProperty ?? (last?.origin && { ...last.origin, addresses: [last.origin.address] })
  }

  /** @returns what the mirror records from now on @throws POSTGRES_FAILED */
  admit(present: PresentOrigin): Origin {
    const recorded = this.#recorded
    const isSame =
      recorded !== undefined && isSameServer(recorded, present) && hasSameTables(recorded, present)
    // The option accepts all changes, so the error names each that is known. Policies are known only once the rows are read.
    const reasons: string[] = []
    if (recorded !== undefined && !isSame) reasons.push(otherSource(recorded, present))
    const newlySecured = present.secured.filter(name => recorded?.secured?.includes(name) === false)
    if (newlySecured.length > 0)
      reasons.push(
        `would lose the rows that row security has begun to hide in ${printable(newlySecured.join(', '))}: give BYPASSRLS to ${READING_ROLE}`,
      )
    const changed = withOtherPolicies(recorded?.policies, present.policies)
    if (changed.length > 0)
      reasons.push(
        `would lose the rows that row security now hides in ${printable(changed.join(', '))}, because the role, a policy or a setting that it reads has changed: undo that`,
      )
    this.#refuse(reasons)
    return origin.parse({
      ...present,
      addresses: addressesToRecord(isSame ? recorded.addresses : [], present.addresses),
    })
  }

  /** Without a policy for it, a role sees no rows, and gets no error. @throws POSTGRES_FAILED */
  admitNoRows({ secured }: Origin): void {
    if (secured.length === 0 || !this.#table?.files.size) return
    this.#refuse([
      `would lose all its rows, which row security may hide in ${printable(secured.join(', '))}: give a policy or BYPASSRLS to ${READING_ROLE}`,
    ])
  }

  #refuse(reasons: readonly string[]): void {
    if (reasons.length === 0 || this.#mayReplace) return
    throw postgresFailed(
      this.#target,
      `${this.#table!.path} ${reasons.join('. It also ')}. If the change is intended, pass replace: true in one call`,
      { transient: false },
    )
  }
}

/** The list stays as it is unless an address is new, because each change costs a commit. */
function addressesToRecord(recorded: string[], present: string[]): string[] {
  if (present.every(address => recorded.includes(address))) return recorded
  return [...new Set([...present, ...recorded])].slice(0, CONNECTOR.originAddressesMax)
}

/** The tables that have policies in both origins, and not the same. */
function withOtherPolicies(recorded: Origin['policies'] = {}, present: Origin['policies'] = {}): string[] {
  return Object.keys(present).filter(name => name in recorded && recorded[name] !== present[name])
}

function otherSource(recorded: KnownOrigin, present: KnownOrigin): string {
  const before = shownOrigin(recorded)
  const after = shownOrigin(present)
  const other = before === after ? 'another database at that address' : after
  return `is a mirror of ${before}, whose rows those of ${other} would replace: give each source a table of its own`
}
