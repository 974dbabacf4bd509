package main

// randomAllowed are the differences after which both brokers have the same state, so that the sequence continues.
var randomAllowed = []allowance{}

// randomDiverging are the differences after which the brokers' states differ. They end the sequence.
var randomDiverging = []allowance{}
