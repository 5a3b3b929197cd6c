/**
 * A placeholder for a secret in the stack file, which only the Pulumi engine can decrypt. `validate` accepts it for any
 * secret without checking its strength, and `Secrets` then holds {@link ENCRYPTED_PLACEHOLDER}.
 */
export class EncryptedSecret {
  toString(): string {
    return ENCRYPTED_PLACEHOLDER;
  }

  toJSON(): string {
    return ENCRYPTED_PLACEHOLDER;
  }
}

/** The value in `Secrets` for a secret that was not decrypted. It is enough to print a plan, and is never sent to a server. */
export const ENCRYPTED_PLACEHOLDER = "(encrypted)";

/** The keys of a section of the stack file, with its secrets in plain text. */
export type Decrypted<T> = T extends EncryptedSecret ? string : { [Key in keyof T]: Decrypted<T[Key]> };
