import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { hasCode, ShoalError, type AbortOptions } from '../../base/index.ts'
import { readMeshRecord } from '../disk/data-directory.ts'
import { ignoreFolder } from '../disk/git-ignore.ts'
import type { JoinedMesh, MeshDirectory } from '../disk/mesh-directory.ts'
import {
  decodeInvitation,
  meshTagOf,
  redeemInvitation,
  type Invitation,
  type Redeemed,
} from '../../net/invitations.ts'
import { loadIdentity } from '../../net/security/identity.ts'
import { replaceSecretFile, textOf } from '../../net/security/secret-file.ts'

/**
 * Exchanges a code for the mesh key, and stores the key and the inviter's address in the directory. It is safe to rerun
 * after an interruption at any point. A code that was already accepted here is not sent again.
 * @throws CONFIG_INVALID for a damaged code, ALREADY_EXISTS when another mesh is there, INVITATION_REFUSED, UNREACHABLE
 */
export async function acceptInvitation(
  directory: MeshDirectory,
  code: string,
  options: AbortOptions = {},
): Promise<JoinedMesh> {
  const invitation = decodeInvitation(code)
  const { meshTag } = invitation
  const accepted = createHash('sha256').update(invitation.secret).digest('hex')
  const before = await directory.joined()
  if (before?.accepted === accepted && existsSync(directory.keyFile)) return before
  await requireVacant(directory, before, meshTag)

  // Outside the mesh directory, because commands treat that as a mesh as soon as it exists.
  const pending = `${directory.path}-joining`
  const { meshKey, address } = await redeemFrom(pending, invitation, options)
  const joined = { ...before, meshTag, addresses: [address] }
  await directory.writeJoined(joined)
  await replaceSecretFile(directory.keyFile, meshKey.toHex())
  await directory.writeJoined({ ...joined, accepted })
  await rm(pending, { recursive: true, force: true })
  return { ...joined, accepted }
}

/** Retains the identity in `folder` for a retry, because the mesh may have recorded it as the one user of the code. */
async function redeemFrom(folder: string, invitation: Invitation, options: AbortOptions): Promise<Redeemed> {
  await mkdir(folder, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    const reason = textOf(error)
    const text = `cannot create ${folder}: ${reason}. Choose another directory with --dir`
    throw new ShoalError('LOCAL_FILE', { path: folder, reason }, text)
  })
  await ignoreFolder(folder)
  try {
    return await redeemInvitation(invitation, await loadIdentity(folder), options)
  } catch (error) {
    const isFinal =
      hasCode(error, 'INVITATION_REFUSED') && !['limited', 'unavailable'].includes(error.details.reason)
    if (isFinal) await rm(folder, { recursive: true, force: true })
    throw error
  }
}

async function requireVacant(
  directory: MeshDirectory,
  joined: JoinedMesh | undefined,
  meshTag: string,
): Promise<void> {
  if (joined?.meshTag === meshTag) return
  const [name] = await directory.names()
  if (joined === undefined && name === undefined && !existsSync(directory.keyFile)) return
  const { path } = directory
  const record = name === undefined ? undefined : await readMeshRecord(directory.dataDirectory(name))
  const text =
    record !== undefined && meshTagOf(record.meshId) === meshTag
      ? `this machine is in that mesh already (${path}): run the line on the new machine`
      : `${path} belongs to another mesh. The code is still unused: add --dir with another directory, ` +
        `or run \`shoal down\` and move ${path} away`
  throw new ShoalError('ALREADY_EXISTS', { path }, text)
}
