#include "cluster/proof.hpp"

#include <gtest/gtest.h>

namespace dunlin::cluster {
namespace {

proto::Hello hello(const std::string& node) {
  proto::Hello h;
  h.mutable_node()->set_name(node);
  h.set_nonce(new_nonce());
  return h;
}

// A connection that n2 has dialled to n1, up to the answer.
struct connection {
  explicit connection(const std::string& secret_of_n2)
      : challenge(hello("n1")), answer(hello("n2")) {
    answer.set_proof(make_proof(secret_of_n2, prover::dialling, challenge, answer));
  }
  bool n1_accepts(const std::string& secret) const {
    return is_proof(answer.proof(), secret, prover::dialling, challenge, answer);
  }
  bool n2_accepts(const std::string& proof, const std::string& secret) const {
    return is_proof(proof, secret, prover::listening, challenge, answer);
  }
  proto::Hello challenge, answer;
};

TEST(Proof, BothSidesKnowTheSecret) {
  const connection c("secret");
  EXPECT_TRUE(c.n1_accepts("secret"));
  EXPECT_TRUE(
      c.n2_accepts(make_proof("secret", prover::listening, c.challenge, c.answer), "secret"));
  EXPECT_EQ(c.answer.SerializeAsString().find("secret"), std::string::npos);
}

TEST(Proof, AnotherSecretIsRefusedByBothSides) {
  const connection c("guess");
  EXPECT_FALSE(c.n1_accepts("secret"));
  EXPECT_FALSE(
      c.n2_accepts(make_proof("secret", prover::listening, c.challenge, c.answer), "guess"));
}

TEST(Proof, ANodeMayKnowTwoSecretsButNotTryMany) {
  connection c("new");
  const auto proof_of = [&](const char* secret) {
    return make_proof(secret, prover::dialling, c.challenge, c.answer);
  };
  c.answer.set_proof(proof_of("new") + proof_of("old"));
  EXPECT_TRUE(c.n1_accepts("new"));
  EXPECT_TRUE(c.n1_accepts("old"));
  EXPECT_FALSE(c.n1_accepts("other"));
  c.answer.set_proof(proof_of("guess") + proof_of("guess2") + proof_of("old"));
  EXPECT_FALSE(c.n1_accepts("old"));
}

TEST(Proof, ASideWithoutSecretIsRefusedUnlessBothHaveNone) {
  EXPECT_FALSE(connection("").n1_accepts("secret"));
  EXPECT_FALSE(connection("secret").n1_accepts(""));
  EXPECT_TRUE(connection("").n1_accepts(""));
  connection silent("secret");
  silent.answer.clear_proof();
  EXPECT_FALSE(silent.n1_accepts("secret"));
  EXPECT_FALSE(silent.n1_accepts(""));
}

TEST(Proof, ARecordedAnswerIsWorthNothingOnAnotherConnection) {
  const connection recorded("secret");
  connection replayed = recorded;
  EXPECT_TRUE(replayed.n1_accepts("secret"));
  replayed.challenge.set_nonce(new_nonce());
  EXPECT_FALSE(replayed.n1_accepts("secret"));
  // Nor the recorded words of the listening side for a node that dials again.
  const std::string heard =
      make_proof("secret", prover::listening, recorded.challenge, recorded.answer);
  connection again = recorded;
  again.answer.set_nonce(new_nonce());
  EXPECT_FALSE(again.n2_accepts(heard, "secret"));
}

TEST(Proof, TheProofOfOneSideIsNotThatOfTheOther) {
  const connection c("secret");
  EXPECT_FALSE(c.n2_accepts(c.answer.proof(), "secret"));
  // A stranger dials n1 and makes n1 dial him: he hands n1's challenge back to it as his own, and
  // gives the answer to n1 as that of a third node.
  proto::Hello answer = hello("n1");
  answer.set_proof(make_proof("secret", prover::dialling, c.challenge, answer));
  answer.mutable_node()->set_name("n3");
  EXPECT_FALSE(is_proof(answer.proof(), "secret", prover::dialling, c.challenge, answer));
}

TEST(Proof, BytesCannotMoveFromTheNameToTheNonce) {
  connection c("secret");
  c.answer.mutable_node()->set_name("2");
  c.answer.set_nonce(c.answer.nonce() + "n");
  EXPECT_FALSE(c.n1_accepts("secret"));
}

TEST(Proof, NoncesAreLongAndDiffer) {
  EXPECT_EQ(new_nonce().size(), 32u);
  EXPECT_NE(new_nonce(), new_nonce());
}

}  // namespace
}  // namespace dunlin::cluster
