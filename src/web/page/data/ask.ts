import type { Answers } from '../../api/api-types.ts'

/** Longer than a peer tries the holders of a partition. */
const ANSWER_MS = 40_000

/** What a peer answered instead. */
export class Refusal extends Error {
  readonly status: number

  /** @param body an error of the API or of WebHDFS, or a line of the door */
  constructor(status: number, body: string) {
    super(messageIn(body))
    this.status = status
  }
}

/** Asks the peer that served the page. @throws Refusal, and what `fetch` throws */
export async function ask<Path extends keyof Answers>(
  path: Path,
  query: string,
  signal: AbortSignal,
): Promise<Answers[Path]> {
  const response = await fetch(`/api/v1/${path}?${query}`, {
    signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS)]),
  })
  if (!response.ok) throw new Refusal(response.status, await response.text())
  return await response.json()
}

function messageIn(body: string): string {
  try {
    const said: Partial<Record<'error' | 'RemoteException', { message: string }>> = JSON.parse(body)
    return (said.error ?? said.RemoteException)?.message ?? body
  } catch {
    return body.trim()
  }
}
