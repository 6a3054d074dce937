//! The private keys that are derived from a secret.

use p256::ecdsa::signature::Signer as _;
use p256::ecdsa::{Signature, SigningKey};
use p256::pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, LineEnding};
use rcgen::{PublicKeyData, SignatureAlgorithm};
use sha2::{Digest as _, Sha256};

use crate::cluster::RecoveredKeys;

/// A key whose signatures are the same for the same text (RFC 6979).
pub(super) struct Key {
    private: SigningKey,
    pub(super) point: Vec<u8>,
}

impl Key {
    /// Returns the key for a use: the recovered one, or else the first hash of the secret that is a valid key.
    pub(super) fn of(secret: &str, usage: &str) -> Self {
        let number = |count: u32| Sha256::digest(format!("quorate {usage} {count} {secret}"));
        let mut keys = (0..).filter_map(|count| SigningKey::from_slice(&number(count)).ok());
        let recovered =
            RecoveredKeys::decode(secret).and_then(|all| SigningKey::from_pkcs8_pem(all.keys.get(usage)?).ok());
        let private = recovered.or_else(|| keys.next()).unwrap_or_else(|| unreachable!("there is no end of numbers"));
        let point = private.verifying_key().to_sec1_point(false).as_bytes().to_vec();
        Self { private, point }
    }

    pub(super) fn pem(&self) -> Result<String, rcgen::Error> {
        let text = self.private.to_pkcs8_pem(LineEnding::LF);
        text.map(|text| text.to_string()).map_err(|_| rcgen::Error::CouldNotParseKeyPair)
    }
}

impl PublicKeyData for Key {
    fn der_bytes(&self) -> &[u8] {
        &self.point
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}

impl rcgen::SigningKey for Key {
    fn sign(&self, text: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        let signature: Signature = self.private.sign(text);
        Ok(signature.to_der().as_bytes().to_vec())
    }
}
